"""The import path that plugins use for ``gangsched_framework.accounting.account``."""

from gangsched_framework.accounting.account import JobAccount, Like, TenantAccount

__all__ = ["JobAccount", "Like", "TenantAccount"]
