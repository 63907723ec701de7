"""A real cluster: snapshots, recordings, and the engine as a second scheduler (docs/reference/connection.md)."""

from importlib.util import find_spec

from gangsched.extras import missing_extra

if find_spec("urllib3") is None:
    raise missing_extra("Reading a cluster", "cluster")
