"""A real cluster: snapshots, recordings, and the engine as a second scheduler (docs/cluster.md)."""

from importlib.util import find_spec

from gangsched_framework.errors import GangschedError

if find_spec("urllib3") is None:
    raise GangschedError("reading a cluster needs an extra; run: pip install 'gangsched[cluster]'")
