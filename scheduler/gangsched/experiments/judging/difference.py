"""The first decision in which two runs differ, from their tables of pods."""

from __future__ import annotations

from collections.abc import Callable
from itertools import zip_longest
from operator import itemgetter
from typing import NamedTuple

from gangsched.experiments.judging.metrics import shown
from gangsched.experiments.run import Run
from gangsched.replay.results.tables import Row


class _Step(NamedTuple):
    time: float
    action: str
    node: str


def first_difference(one: Run, other: Run) -> Row | None:
    """The earliest bind or removal of a pod in which the runs differ, with each run's action for that pod.

    At equal times, a removal comes before a bind. Further ties go to the pod that arrived first.
    """
    identity = _identity(one, other)
    steps = _steps(one, identity), _steps(other, identity)
    pods = {identity(pod): pod for pod in reversed([*one.pods, *other.pods])}
    differences = []
    for key, pod in pods.items():
        for pair in zip_longest(*(each.get(key, ()) for each in steps)):
            if pair[0] != pair[1]:
                first = min(filter(None, pair))
                differences.append((first.time, first.action == "bind", pod["created"], pod["pod"], key, pair))
                break
    if not differences:
        return None
    time, _, _, shown_key, key, pair = min(differences)
    job = one.job_of(pods[key]) or other.job_of(pods[key])
    name = shown_key if job is None else job["name"]
    decisions = {run.name: step and step._asdict() for run, step in zip((one, other), pair, strict=True)}
    return {"time": time, "pod": shown_key, "job": name, "decisions": decisions}


def _identity(*runs: Run) -> Callable[[Row], str]:
    """How to recognise a pod in both runs: by its name alone, if no run has that name in two namespaces.

    A table's job has the namespace of its ElasticQuota only in a run that reads the quota.
    """

    def name_of(pod: Row) -> str:
        return str(pod["pod"]).rpartition("/")[2]

    is_enough = all(len(set(map(name_of, run.pods))) == len({pod["pod"] for pod in run.pods}) for run in runs)
    return name_of if is_enough else itemgetter("pod")


def _steps(run: Run, identity: Callable[[Row], str]) -> dict[str, list[_Step]]:
    steps: dict[str, list[_Step]] = {}
    for pod in run.pods:
        if pod["bound"] is not None:
            steps.setdefault(identity(pod), []).append(_Step(pod["bound"], "bind", pod["node"] or ""))
            if pod["deleted"] is not None:
                steps[identity(pod)].append(_Step(pod["deleted"], "remove", pod["node"] or ""))
    return steps


def difference_lines(difference: Row | None) -> list[str]:
    if difference is None:
        return ["Both runs bind and evict the same pods, on the same nodes, at the same times."]
    when = shown(difference["time"], "seconds")
    lines = [f"First difference, after {when}: pod {difference['pod']} of job {difference['job']}"]
    removed = any(step and step["action"] == "remove" for step in difference["decisions"].values())
    for name, step in difference["decisions"].items():
        if step is None:
            lines.append(f"  {name} {'lets it run' if removed else 'does not bind it'}")
        else:
            verb = "binds it to" if step["action"] == "bind" else "removes it from"
            lines.append(f"  {name} {verb} {step['node']} at {step['time']:,} s")
    return lines
