"""PodTopologySpread: keep matching pods evenly spread over topology domains."""

from gangsched_plugins.pod_topology_spread.plugin import PodTopologySpread

__all__ = ["PodTopologySpread"]
