"""A released import path for ``gangsched.traces.cluster.nodes``."""

from gangsched.traces.cluster.nodes import nodes_of

__all__ = ["nodes_of"]
