"""DynamicResources: allocates devices to a pod's ResourceClaims (docs/reference/inputs.md)."""

from gangsched_plugins.dynamic_resources.plugin import DynamicResources

__all__ = ["DynamicResources"]
