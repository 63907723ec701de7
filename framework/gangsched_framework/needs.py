"""The annotation that holds a job's minimum of pods, for a job whose PodGroup does not enforce that minimum."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Mapping

NEEDS = "gangsched.dev/needs"
"""A PodGroup annotation from a job table, such as ``ps=1,worker=4``. In a job without roles, the task name is ''."""

_NEED = re.compile(r"([^,=]*)=([0-9]{1,9})")


def needs_text(pods_by_task: Mapping[str, int]) -> str:
    """Return the value of the annotation ``gangsched.dev/needs``, such as ``ps=1,worker=4``.

    ``pods_by_task`` maps each task of a job (a role, such as ``worker``) to its minimum number of pods.
    """
    return ",".join(f"{task}={count}" for task, count in pods_by_task.items())


def needs_in(annotations: Mapping[str, str]) -> Counter[str]:
    """Return the minimum number of pods for each task name, from a PodGroup's ``gangsched.dev/needs`` annotation.

    The result is empty if the annotation is absent. The PodGroup's own minimum is then all that the job needs.
    """
    return Counter({task: int(count) for task, count in _NEED.findall(annotations.get(NEEDS, ""))})
