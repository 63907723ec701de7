"""Finds the queues that get another name, although users' jobs still have the old one."""

from __future__ import annotations

import json
from collections.abc import Iterator

from gangsched.queue_check.problems import Problem, label_of, problem
from gangsched.queue_check.queue_set import QueueSet, spec_of

_NAMED_BY_JOBS = ("LocalQueue", "Queue")


def doubts(before: QueueSet, after: QueueSet) -> Iterator[Problem]:
    """Yield a doubt for each queue that is removed while one with the same spec is added."""
    added = {spec: key for key, spec in _only_in(after, before)}
    for key, spec in _only_in(before, after):
        if spec in added:
            text = f"is replaced by {label_of(added[spec])}, so a job that still names it cannot start"
            yield problem("doubt", key, text)


def _only_in(queues: QueueSet, others: QueueSet) -> Iterator[tuple[str, str]]:
    """Yield the key and the spec, as JSON, of each queue that ``others`` lacks."""
    for key, manifest in queues.manifests.items():
        if manifest["kind"] in _NAMED_BY_JOBS and key not in others.manifests:
            yield key, json.dumps(spec_of(manifest), sort_keys=True)
