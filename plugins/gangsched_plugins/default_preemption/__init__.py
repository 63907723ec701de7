"""DefaultPreemption: evict what is less important."""

from gangsched_plugins.default_preemption.plugin import DefaultPreemption

__all__ = ["DefaultPreemption"]
