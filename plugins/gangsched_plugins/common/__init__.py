"""Helpers that several plugins share: selectors, tolerations, label syntax, normalising, integer arithmetic."""
