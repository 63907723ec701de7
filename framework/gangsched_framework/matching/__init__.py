"""Label selectors and node selectors: how they are validated, compiled and indexed."""
