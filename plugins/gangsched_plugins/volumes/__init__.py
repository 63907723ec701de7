"""The four volume plugins (docs/reference/inputs.md)."""

from gangsched_plugins.volumes.binding import VolumeBinding
from gangsched_plugins.volumes.limits import NodeVolumeLimits
from gangsched_plugins.volumes.restrictions import VolumeRestrictions
from gangsched_plugins.volumes.zone import VolumeZone

__all__ = ["NodeVolumeLimits", "VolumeBinding", "VolumeRestrictions", "VolumeZone"]
