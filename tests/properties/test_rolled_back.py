"""A group is called rolled back exactly if the failure of a group above it unreserves one of its pods."""

import io
import json
import random

import pytest
from structlog.testing import capture_logs

from gangsched import Engine
from gangsched.replay.playing.decision_log import OutcomeLog
from tests.scheduler.engine.kube.cycles.harness import inner, leaf, node, pods


class Witness:
    def __init__(self, args, handle):
        self.note = handle.trace

    def reserve(self, state, pod, node_name):
        self.note("reserved", pod.name)

    def unreserve(self, state, pod, node_name):
        self.note("unreserved", pod.name)


def tree(rng, name, depth, parent=""):
    """Each name begins with that of its parent."""
    size = rng.randint(2, 3)
    if not depth:
        return [leaf(name, rng.randint(1, size), parent), *pods(name, size, cpu=rng.randint(1, 2))]
    below = [each for at in range(size) for each in tree(rng, f"{name}-{at}", rng.randrange(depth), name)]
    return [inner(name, rng.randint(1, size), parent), *below]


def play(seed, **options):
    """Return each cycle's report and the groups that its log calls rolled back. The retries meet cached failures."""
    rng = random.Random(seed)
    with capture_logs() as events:
        engine = Engine(logging=True, group_scheduling={"evaluation": rng.choice(["greedy", "doubleRun"])}, **options)
        engine.apply(node("n", cpu=rng.randint(4, 14)), tree(rng, "a", 3), tree(rng, "b", 3))
        reports = engine.run() + engine.run_until("5s")
    logged = {each["cycle"]: names(each["rolled_back"]) for each in events if each["event"] == "submitted"}
    return {(each.entity, each.attempt): (each, logged[each.cycle]) for each in reports}


def names(keys):
    return {key.rpartition("/")[2] for key in keys}


def witnessed(report):
    reserved, lost, failed = set(), set(), ""
    for step in report.trace:
        if step.kind == "revert":
            (failed,) = names([step.subject])
        elif step.subject == "reserved":
            reserved.add(step.text)
        elif step.subject == "unreserved":
            reserved.remove(step.text)
            above = (group for group in names(report.groups) if step.text.startswith(f"{group}-"))
            lost.update(group for group in above if group.startswith(f"{failed}-"))
    return lost


@pytest.mark.quick(only=["5"])
@pytest.mark.parametrize("seed", range(30))
def test_the_print_and_the_logs_name_the_groups_that_lost_a_pod(seed):
    traced = play(seed, plugins=[Witness], tracing=True)
    for report, logged in traced.values():
        printed = {line.split()[0] for line in str(report).partition("GROUP")[2].splitlines() if "rolled back" in line}
        assert printed == logged == witnessed(report)
    for cycle, (report, logged) in play(seed).items():
        assert logged == witnessed(traced[cycle][0])
        if report.changed and report.root.ok:
            OutcomeLog(sink := io.StringIO()).add(report)
            assert names(json.loads(sink.getvalue()).get("rolled_back", ())) == logged
