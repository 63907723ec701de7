"""The engine in a notebook or a process pool: numpy values, pickling, and views that stay true."""

import contextlib
import pickle

import numpy as np
import pytest

from gangsched import Engine, FeatureGates, GangschedError, default_config
from gangsched_framework.testing import make_node, make_pod, make_pod_group, make_pods
from tests.in_full import in_full
from tests.properties.same import spelled
from tests.scheduler.checkpoint.test_fork import URGENT, WEB, busy, node

KIND = {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration"}
POD = make_pod("p").requests(cpu=3)


def pickled(value):
    return pickle.loads(pickle.dumps(value))


@pytest.mark.parametrize("number", [np.int64, np.uint8, np.float32, np.float64, float])
def test_builders_and_the_clock_take_any_whole_number(number):
    two, engine = number(2), Engine()
    pods = make_pods(two).requests(cpu=two).priority(two).label("a", np.str_("b")).in_group("g").obj()
    group = make_pod_group("g").min_count(two).priority(two).obj()
    engine.apply(make_node("n").capacity(cpu=number(4), pods=two).obj(), group, *pods)
    engine.advance(two)
    engine.run()
    assert (len(engine.bindings), engine.now) == (2, 2 * 10**9)
    assert type(pods[0].priority) is type(group.minimum) is int


def test_dicts_take_numpy_values():
    engine = Engine(
        {**KIND, "podMaxBackoffSeconds": np.int32(60)},
        feature_gates={"CompositePodGroup": np.False_},
        group_scheduling={"preCheck": np.False_},
    )
    container = {"name": "c", "image": "i", "resources": {"requests": {"cpu": np.float32(0.1)}}}
    engine.apply({**WEB, "spec": {"priority": np.int64(3), "containers": (container,)}})
    assert engine.config.max_backoff == 60 * 10**9
    assert engine.core.pod("default/web-00000").incoming.requested.milli_cpu == 100


@pytest.mark.parametrize(
    "mistake",
    [
        lambda: Engine({**KIND, "podInitialBackoffSeconds": 0}),
        lambda: Engine().apply({**WEB, "spec": {"containers": 1}}),
        lambda: Engine().apply("missing.yaml"),
        lambda: Engine.load("missing.json.gz"),
    ],
)
def test_errors_pickle(mistake):
    with pytest.raises(GangschedError) as caught:
        mistake()
    one, other = caught.value, pickled(caught.value)
    assert (type(one), str(one), vars(one)) == (type(other), str(other), vars(other))


def test_results_pickle():
    engine = busy(tracing=True)
    engine.apply(make_pod("wide").requests(cpu=99).obj(), make_pod("small").obj())
    reports = engine.run()
    assert list(map(spelled, pickled(reports))) == list(map(spelled, reports))
    for value in (engine.config, engine.queue_state(), engine.shares(), engine.explain("wide")):
        assert in_full(pickled(value)) == in_full(value)


def test_a_config_keeps_its_feature_gates():
    engine = Engine(default_config(FeatureGates({"CompositePodGroup": False})))
    engine.apply(node("n1"), make_pod_group("g").parent("absent").obj(), POD.in_group("g").obj())
    engine.run()
    assert engine.bindings == {"default/p": "n1"}


@pytest.mark.parametrize(
    "change, left",
    [
        (lambda engine: engine.apply(POD.obj()), {}),
        (lambda engine: engine.apply(POD.node("n1").phase("Succeeded").obj()), {}),
        (lambda engine: engine.apply(POD.node("n1").uid("other").obj()), {}),
        (lambda engine: engine.apply(POD.node("n2").obj()), {}),
        (lambda engine: engine.core.delete(POD.obj()), {}),
        (lambda engine: engine.apply(POD.node("n1").label("a", "b").obj()), {"default/p": "n1"}),
    ],
)
def test_bindings_follow_the_pod(change, left):
    engine = Engine()
    engine.apply(node("n1"), POD.obj())
    engine.run()
    change(engine)
    assert engine.bindings == left


def test_a_deleted_priority_class_can_come_back_with_another_value():
    engine = Engine()
    engine.apply(URGENT)
    engine.delete(URGENT)
    engine.apply({**URGENT, "value": 5}, WEB)
    assert engine.core.pod("default/web-00000").priority == 5


def test_an_object_does_not_change_with_the_dict_it_came_from():
    engine, labels = Engine(), {"job": "1"}
    engine.apply(URGENT, {**WEB, "metadata": {"name": "p", "labels": labels}})
    labels["job"] = "2"
    assert engine.core.pod("default/p").labels == {"job": "1"}


def test_run_reaches_a_pod_behind_a_gang_that_keeps_failing():
    engine = busy()  # its gated pod always has a timer running, so waiting alone would never end
    engine.apply(make_pod("wide").requests(cpu=99).obj())
    for _ in range(3):
        assert {report.entity.name for report in engine.run()} == {"root", "wide"}


def test_reports_share_no_mapping():
    reports = []
    for engine in (busy(), busy()):
        engine.apply(*make_pods(2).obj(), *make_pods(2, "wide").requests(cpu=99).obj())
        reports += engine.run() + engine.run() + engine.run()
    for mapping in (each for report in reports for each in (report.raw, report.groups, report.pods)):
        assert "written" not in mapping
        with contextlib.suppress(TypeError):
            mapping["written"] = None
