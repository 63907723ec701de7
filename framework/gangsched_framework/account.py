"""The import path that plugins use for ``gangsched_framework.accounting.account``."""

from gangsched_framework.accounting.account import JobAccount, PodBatch, TenantAccount

Like = PodBatch  # its name until 0.2.0

__all__ = ["JobAccount", "Like", "TenantAccount"]
