"""What the pods of a table's job ask of Kueue's Topology. Kueue knows pod sets, where a table knows jobs."""

from __future__ import annotations

from collections import Counter

from attrs import evolve

from gangsched.documents.errors import printable
from gangsched.manifests.kueue.topology import GROUP_NAME, MODE_KEYS, REQUIRED
from gangsched.notes import Tell, as_warning
from gangsched.traces.tables.gangs import Gang
from gangsched.traces.tables.jobs import Job

_SHARED_NODES = "Kueue cannot keep the pods of a job on distinct nodes, so they may share a node"
_SEVERAL_DOMAINS = (
    "Kueue picks a topology domain separately for each role and each size of pod (except for a leader with its "
    "workers), so a job may span several domains"
)


class KueueRequests:
    """Warns once of each thing that Kueue cannot do for a job."""

    def __init__(self, tell: Tell) -> None:
        self._tell = tell
        self._told: set[str] = set()

    def of(self, job: Job, gangs: dict[str, Gang], label: str) -> tuple[dict[str, Gang], dict[str, str]]:
        """The job's gangs by role, and the annotations of its pods. ``label`` is the level that it requires, or ''."""
        if any(gang.one_per_node for gang in gangs.values()):  # two pods that Kueue pins to one node would never start
            self._warn(_SHARED_NODES, job)
            gangs = {role: evolve(gang, one_per_node=False) for role, gang in gangs.items()}
        if not label:
            return gangs, {}
        annotations = {MODE_KEYS[REQUIRED]: label}
        sizes = [size for gang in gangs.values() for size in Counter(gang.specs).values()]
        # Kueue checks only the workers' node affinity, so it must be the leader's too.
        if len(sizes) == 2 and 1 in sizes and len({gang.nodes for gang in gangs.values()}) == 1:
            annotations[GROUP_NAME] = "job"
        elif len(sizes) > 1:
            self._warn(_SEVERAL_DOMAINS, job)
        return gangs, annotations

    def _warn(self, text: str, job: Job) -> None:
        if text not in self._told:
            self._told.add(text)
            self._tell(as_warning(f"{text}; the first such job is {printable(job.name or f'in row {job.row}')}"))
