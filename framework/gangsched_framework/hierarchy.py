"""The import path that plugins use for ``gangsched_framework.state.hierarchy``."""

from gangsched_framework.state.hierarchy import MAX_PARENT_LINKS, Forest, HierarchyError

__all__ = ["MAX_PARENT_LINKS", "Forest", "HierarchyError"]
