"""DynamicResources: allocates devices to a pod's ResourceClaims (docs/reference/inputs.md).

A device pool that does not have exactly ``resourceSliceCount`` ResourceSlices is ignored, although Kubernetes 1.34
would use it.
"""

from gangsched_plugins.dynamic_resources.plugin import DynamicResources

__all__ = ["DynamicResources"]
