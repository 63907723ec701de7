"""Weighs what an engine keeps, with its bounded caches, while jobs and nodes come and go."""

import gc
import json
import sys
from types import FunctionType, ModuleType

import pytest

from gangsched import Engine
from gangsched.manifests.reading.sources import Source
from gangsched_framework.api import Pod
from gangsched_framework.durations import SECOND
from gangsched_framework.pod_spec import PodSpec
from tests.scheduler.why.manifests import conf, job, node, obj, pod, template

HOST = "kubernetes.io/hostname"


def reachable(engine):
    found, todo = {}, [engine]
    while todo:
        each = todo.pop()
        if id(each) not in found and not isinstance(each, type | ModuleType):
            found[id(each)] = each
            todo += (each.__closure__ or ()) if isinstance(each, FunctionType) else gc.get_referents(each)
    return found.values()


def bytes_kept_by(step, engine, steps=4):
    """The engine's mean growth in one step, after two steps that build its lasting parts."""
    step(0)
    step(1)
    before = sum(map(sys.getsizeof, reachable(engine)))
    for at in range(steps):
        step(2 + at)
    return (sum(map(sys.getsizeof, reachable(engine))) - before) / steps


def run_and_delete(engine, *objects, bound):
    engine.apply(objects)
    engine.run_until(engine.now + 2 * SECOND)
    assert len(engine.bindings) == bound
    engine.delete(objects)


def apart(app, **term):
    term = {"topologyKey": HOST, "labelSelector": {"matchLabels": {"app": app}}, **term}
    return {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}


@pytest.mark.quick(only=["options0"])
@pytest.mark.parametrize("options", [{}, {"idle": True}, {"policy": "drf"}, {"config": conf("enqueue, allocate")}])
def test_a_deleted_job_keeps_nothing_for_each_node_of_a_changing_fleet(options):
    scheduler = "volcano" if "config" in options else "default-scheduler"

    def kept_on(nodes):
        def step(at):
            engine.delete(node(f"n{at}"))
            engine.apply(node(f"n{nodes + at}"))
            own = {"cpu": f"{100 + at}m", "meta": {"labels": {"app": f"a{at}"}}, "schedulerName": scheduler}
            each = template(1, **own), template(9, **own), template(1, affinity=apart(f"a{at}"), **own)
            run_and_delete(engine, *(job(f"j{at}-{n}", 2, pods) for n, pods in enumerate(each)), bound=4)

        engine = Engine(**options)
        engine.apply(node(f"n{at}") for at in range(nodes))
        return bytes_kept_by(step, engine)

    small, large = kept_on(10), kept_on(210)
    assert small < 20_000
    assert (large - small) / 200 < 4


@pytest.mark.parametrize("rules", [{}, {"affinity": apart("web", matchLabelKeys=["run"])}])
def test_a_deleted_pod_leaves_no_manifest(rules):
    def step(at):
        manifest = pod(f"p{at}", **rules)
        manifest["spec"]["containers"][0]["args"] = [str(at) * 50_000]
        run_and_delete(engine, manifest, bound=1)

    engine = Engine()
    engine.apply(node("n"))
    assert bytes_kept_by(step, engine) < 10_000


def test_specs_with_merged_labels_and_default_requests_do_not_pile_up(monkeypatch):
    monkeypatch.setattr("gangsched.manifests.objects.pods.MAX_TEMPLATES", 2)
    decoder = Engine().decoder
    limits = obj("v1", "LimitRange", "l", spec={"limits": [{"type": "Container", "default": {"memory": "1Gi"}}]})
    decoder.decode(limits)
    for at in range(30):
        decoder.decode(pod("p", meta={"labels": {"run": str(at)}}, affinity=apart("web", matchLabelKeys=["run"])))
    assert sum(isinstance(each, PodSpec) for each in reachable(decoder)) < 10


def test_equal_specs_share_their_parts_unless_their_keys_are_in_another_order():
    engine = Engine()
    for at, keys in enumerate(("ab", "ab", "ba")):
        engine.apply(pod(f"p{at}", nodeSelector=dict.fromkeys(keys, "x"), serviceAccountName=f"s{at}"))
    first, equal, reordered = (each.spec for each in engine.cluster.pods.values())
    assert equal is not first
    assert equal.containers is first.containers
    assert list(reordered.node_selector) == ["b", "a"]


def test_the_idle_cursor_of_a_rare_rule_keeps_no_deleted_pods():
    engine = Engine()
    engine.apply(node("n0"))
    run_and_delete(engine, pod("web", affinity=apart("web")), bound=1)
    run_and_delete(engine, job("batch", 20, template(0)), bound=20)
    engine.apply(node("n1"))
    run_and_delete(engine, job("later", 2), bound=2)
    assert not [each.name for each in reachable(engine) if isinstance(each, Pod) and "batch" in each.name]


def test_the_text_of_an_applied_file_is_freed_without_a_garbage_collection(tmp_path):
    """The commands collect rarely, so a reference cycle would add each file to their peak memory."""
    path = tmp_path / "cluster.json"
    path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": [node("n0"), job("batch", 2)]}))
    engine = Engine()
    gc.disable()
    try:
        engine.apply(path)
        kept = [each.name for each in gc.get_objects() if type(each) is Source]
    finally:
        gc.enable()
    assert len(engine.cluster.pods) == 2
    assert str(path) not in kept
