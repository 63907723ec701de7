"""The import path that plugins use for ``gangsched_framework.accounting.accounts``."""

from gangsched_framework.accounting.accounts import Accounts

__all__ = ["Accounts"]
