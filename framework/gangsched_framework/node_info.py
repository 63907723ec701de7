"""The import path that plugins use for ``gangsched_framework.state.node_info``."""

from gangsched_framework.state.node_info import NodeInfo

__all__ = ["NodeInfo"]
