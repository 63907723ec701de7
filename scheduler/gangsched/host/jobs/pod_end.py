"""The reasons for which a pod's life ends."""

from enum import Enum, auto


class PodEnd(Enum):
    """Why a pod's life has ended."""

    DONE = auto()
    """It has succeeded, or its job has done its work without it."""
    DELETED = auto()
    """A user or its controller has deleted it, or a cluster reports that it has failed."""
    REPLACED = auto()
    """It has failed, or was evicted or stopped, and a new pod takes over its work."""
    LOST = auto()
    """It has failed or was evicted, and its job goes on without it."""
    JOB_ENDED = auto()
