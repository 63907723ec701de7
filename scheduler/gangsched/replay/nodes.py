"""A released import path for ``gangsched.traces.nodes``."""

from gangsched.traces.nodes import nodes_of

__all__ = ["nodes_of"]
