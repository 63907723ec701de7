"""Caches failures and skips the retries that would fail in the same way."""
