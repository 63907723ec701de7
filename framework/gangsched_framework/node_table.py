"""The import path that plugins use for ``gangsched_framework.state.node_table``."""

from gangsched_framework.state.node_table import MAX_MOVES, MAX_TOUCHES, KeptRow, Move, NodeTable

__all__ = ["MAX_MOVES", "MAX_TOUCHES", "KeptRow", "Move", "NodeTable"]
