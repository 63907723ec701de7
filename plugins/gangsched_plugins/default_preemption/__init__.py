"""DefaultPreemption: evicts pods of lower priority to make room."""

from gangsched_plugins.default_preemption.plugin import DefaultPreemption

__all__ = ["DefaultPreemption"]
