"""The log and ``print`` show a tree's way through the queue and its cycles."""

import pytest
import structlog
from structlog.testing import capture_logs

from gangsched import Engine
from gangsched_framework.api import unresolvable
from gangsched_framework.testing import make_composite_pod_group, make_node, make_pod, make_pod_group, make_pods
from tests.scheduler.cli.command import gangsched


def node(name):
    return make_node(name).capacity(cpu=4, pods=9).obj()


def gang(name, parent):
    return make_pod_group(name).parent(parent).min_count(2).obj(), make_pods(2, name).requests(cpu=2).in_group(
        name
    ).obj()


TREE = (
    make_composite_pod_group("root").min_group_count(1).obj(),
    make_composite_pod_group("x").parent("root").min_group_count(1).obj(),
    make_composite_pod_group("y").parent("root").min_group_count(2).obj(),
    *(gang("a", "x"), gang("b", "y"), gang("c", "y")),
)


@pytest.fixture
def logged():
    """Return a function that lists one key of each event of a name."""
    structlog.reset_defaults()
    with capture_logs() as logs:
        yield lambda event, key: [each[key] for each in logs if each["event"] == event]


@pytest.mark.parametrize("accelerators", [True, False])
@pytest.mark.parametrize("retry, part", [("backoff", "backoff"), ("on-release", "parked")])
def test_the_log_names_the_rollback_and_where_the_tree_goes(logged, accelerators, retry, part):
    engine = Engine(logging=True, accelerators=accelerators, retry=retry)
    engine.apply(node("n1"), node("n2"), TREE)
    engine.run_ready()
    assert getattr(engine.queue_state(), part)
    engine.apply(node("n3"))
    engine.run()
    assert logged("requeued", "to") == ["active", part, ""]
    first, _, last = logged("submitted", "rolled_back")
    assert (first, last) == (["podgroup/default/b"], [])


@pytest.mark.parametrize("idle", [True, False])
def test_the_log_says_where_a_lone_pod_goes(logged, idle):
    engine = Engine(logging=True, idle=idle)
    engine.apply(node("n1"), make_pods(3).requests(cpu=4).obj())
    engine.run_ready()
    assert logged("submitted", "to") == ["", "parked", "parked"]


class Holds:
    def pre_enqueue(self, pod):
        return unresolvable("not \x1b today")


@pytest.mark.parametrize("accelerators", [True, False])
def test_a_gate_is_logged_once_even_after_a_flush_or_a_fork(logged, accelerators):
    engine = Engine(logging=True, accelerators=accelerators)
    *early, late = make_pods(3).in_group("g").obj()
    engine.apply(make_pod_group("g").min_count(4).obj(), early)
    engine.run_until("20m")
    engine.fork().apply(late)
    assert logged("gated", "plugin") == ["GangScheduling"]


def test_the_next_gate_is_logged_and_printed_with_its_reason(logged):
    engine = Engine(logging=True, plugins=[Holds])
    engine.apply(
        make_pod_group("g").min_count(2).obj(), make_pods(2).in_group("g").obj(), make_pod("lost").in_group("h").obj()
    )
    assert logged("gated", "plugin") == ["GangScheduling", "Holds"]
    assert logged("gated", "reason")[1] == "not \x1b today"
    assert str(engine.queue_state()).splitlines()[2:] == [
        "parked: 1 job",
        "  podgroup/default/g: 2 pods, 0 attempts",
        r"    gated by Holds: not \x1b today",
        "incomplete, because a group is missing:",
        "  podgroup/default/h: lost",
    ]


CLUSTER = """
{apiVersion: v1, kind: Node, metadata: {name: n1}, status: {allocatable: {cpu: 4, pods: 9}}}
---
apiVersion: v1
kind: Pod
metadata: {name: p}
spec: {containers: [{name: c, image: i, resources: {requests: {cpu: 8}}}]}
"""


@pytest.mark.quick(only=["volcano"])
@pytest.mark.parametrize("policy", ["kube", "drf", "volcano"])
def test_print_shows_what_the_commands_show(tmp_path, monkeypatch, policy):
    monkeypatch.setenv("COLUMNS", "120")
    (file := tmp_path / "cluster.yaml").write_text(CLUSTER)
    engine = Engine(tracing=True, policy=policy)
    engine.apply(file)
    results = {"run --trace": engine.run()[0], "top queues": engine.shares(), "explain pod/p": engine.explain("p")}
    for command, result in results.items():
        shown = gangsched(*command.split(), "-f", str(file), "--policy", policy).stdout
        if command == "explain pod/p":  # print wraps its long lines
            assert shown.split() == str(result).split()
        else:
            assert shown.startswith(f"{result}\n")
        assert "\n" not in repr(result)


def test_a_trace_says_where_a_preemptor_waits_once_its_victim_has_gone():
    engine, pod = Engine(tracing=True), make_pod("new").requests(cpu=4).priority(1).obj()
    engine.apply(node("n1"), make_pod("old").requests(cpu=4).node("n1").obj(), pod)
    assert str(engine.step()).endswith("requeue: backoff until 2s")


def test_a_backoff_that_expires_within_a_second_lasts_until_the_next_flush():
    engine = Engine(tracing=True, feature_gates={"SchedulerPopFromBackoffQ": False})
    engine.advance("500ms")
    engine.apply(node("n1"), make_pod("old").requests(cpu=4).node("n1").obj())
    engine.apply(make_pod("new").requests(cpu=4).priority(1).obj())
    assert str(engine.step()).endswith("requeue: backoff until 2s")
    assert engine.next_due() == 2 * 10**9


def test_a_report_without_a_trace_prints_on_one_line():
    engine = Engine()
    engine.apply(node("n1"), TREE)
    assert str(report := engine.step()) == repr(report)


@pytest.mark.parametrize("scheduler", ["default-scheduler", "volcano"])
def test_an_engine_adds_no_step_to_a_trace(scheduler):
    engine = Engine(tracing=True)
    engine.apply(node("n1"), make_pod("p").scheduler(scheduler).requests(cpu=8).obj())
    of_core, report = engine.fork().core.step(), engine.step()
    assert report.trace == of_core.trace
    assert str(report).startswith("cycle 1 at 0s")


def test_an_explanation_prints_within_120_columns():
    engine = Engine()
    engine.apply(node("n1"), TREE)
    assert max(map(len, str(engine.explain("b-0")).splitlines())) <= 120
