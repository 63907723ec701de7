"""A server's object brings its status and its identity. A user's manifest keeps the known ones."""

import pytest

from gangsched import Engine
from gangsched_framework.durations import DURATION, SECOND, TIME_LIMIT
from gangsched_framework.testing import make_pod
from tests.scheduler.host.running import app, at, places, ran, then
from tests.scheduler.why.manifests import VOLCANO, dumped, job, loaded, node, obj, owned_by, pod, template, with_meta


def served(manifest, uid="", **status):
    uid = uid or manifest["metadata"]["name"]
    return with_meta(dumped(manifest, **status), uid=uid, creationTimestamp="2026-03-01T08:00:00Z")


def event(manifest, kind="MODIFIED"):
    return {"type": kind, "object": manifest}


def listed(*manifests):
    return {"apiVersion": "v1", "kind": "List", "items": list(manifests)}


def anonymous_event(manifest):
    return event({**manifest, "metadata": {"name": manifest["metadata"]["name"]}})


@pytest.mark.parametrize("form", [event, listed, dict, anonymous_event])
def test_the_victim_is_the_pod_that_started_last_by_its_server(form):
    engine = loaded(node("a"), node("b"))
    for name, on, start in (("old", "a", "08:01"), ("young", "b", "11:00")):
        engine.apply(form(served(pod(name), phase="Pending")))
        engine.apply(form(served(pod(name, nodeName=on), phase="Running", startTime=f"2026-03-01T{start}:00Z")))
    assert list(then(engine, pod("urgent", priority=9)).evicted) == ["default/young"]


@pytest.mark.parametrize("is_watch", [True, False])
def test_a_pod_that_its_kubelet_has_not_seen_is_the_youngest_victim(is_watch):
    unseen = served(pod("unseen", nodeName="b"), phase="Pending")
    running = served(pod("running", nodeName="a"), phase="Running", startTime="2026-03-01T09:00:00Z")
    engine = loaded(node("a"), node("b"))
    for each in map(event, (unseen, running)) if is_watch else [listed(unseen, running)]:
        engine.apply(each)
    assert list(then(engine, pod("urgent", priority=9)).evicted) == ["default/unseen"]


def test_a_server_sets_and_clears_a_nomination_and_a_manifest_does_neither():
    engine, seen = loaded(node("a"), served(pod("p"))), []
    manifest = {**pod("p"), "status": {"nominatedNodeName": "b"}}
    for each in (event(served(pod("p"), nominatedNodeName="a")), manifest, event(served(pod("p"), phase="Pending"))):
        engine.apply(each)
        seen.append(engine.cluster.pods["default/p"].status.nominated_node_name)
    assert seen == ["a", "a", ""]


def test_a_group_takes_its_servers_phase():
    group = obj(VOLCANO, "PodGroup", "g", spec={"minMember": 1})
    engine = loaded(served(group, phase="Pending"))
    engine.apply(event(served(group, phase="Inqueue")))
    engine.apply(group)
    assert [each.phase for each in engine.cluster.groups.values()] == ["Inqueue"]


def test_another_uid_is_another_pod_which_a_late_deletion_of_the_first_leaves_alone():
    first, second = served(pod("p", nodeName="a"), "1"), served(pod("p", schedulingGates=[{"name": "new"}]), "2")
    engine = loaded(node("a"), first)
    engine.apply(listed(second))
    engine.apply(event(first, "DELETED"))
    assert places(then(engine, pod("next"))) == {"p": "", "next": "a"}
    engine.apply(event(second, "DELETED"))
    assert places(engine) == {"next": "a"}


def test_the_engines_own_binding_stands_until_the_server_reports_another():
    engine = at(ran(node("a"), node("b"), served(pod("p"))), 5)
    for on in ("", "a"):
        engine.apply(event(served(pod("p", nodeName=on), phase="Pending")))
        assert (engine.bindings, engine.cluster.pods["default/p"].status.start_time) == ({"default/p": "a"}, 0)
    engine.apply(event(served(pod("p", nodeName="b"), phase="Running")))
    assert (engine.bindings, places(engine)) == ({}, {"p": "b"})


@pytest.mark.parametrize(
    ("finalizers", "loses_owner_first", "stays"), [(["orphan"], False, True), ([], True, True), ([], False, False)]
)
def test_an_orphan_keeps_running_in_either_order_of_the_events(finalizers, loses_owner_first, stays):
    owner, orphan = served(app("StatefulSet", "db")), served(pod("db-0", nodeName="a"), phase="Running")
    engine = loaded(node("a"), owner, with_meta(orphan, **owned_by("apps/v1", "StatefulSet", "db")))
    if loses_owner_first:
        engine.apply(event(orphan))
    engine.apply(event(with_meta(owner, finalizers=finalizers), "DELETED"))
    assert places(engine) == ({"db-0": "a"} if stays else {})


def test_an_event_keeps_the_top_owner_that_a_list_has_shown():
    child = served(with_meta(job("run", 1, scheduling=None), **owned_by("batch/v1", "CronJob", "nightly")))
    member = served(pod("run-x", meta=owned_by("batch/v1", "Job", "run"), nodeName="a"))
    engine = loaded(node("a"), child, member)
    engine.apply(event(member))
    assert engine.cluster.pods["default/run-x"].workload == ("CronJob", "nightly")


@pytest.mark.parametrize("added", [pod("alpha"), job("alpha", 1), make_pod("alpha").requests(gpu=8).obj()])
def test_an_added_job_queues_behind_the_dumps_unless_its_priority_is_higher(added):
    engine = loaded(node("a"), served(pod("older")))
    assert list(then(engine.fork(), added).bindings) == ["default/older"]
    assert list(then(engine, pod("zeta", priority=1)).bindings) == ["default/zeta"]


@pytest.mark.parametrize("idle", [False, True])
def test_it_stays_behind_them_through_failed_attempts(idle):
    engine = loaded(node("a"), served(pod("running", nodeName="a")), served(pod("x")), served(pod("y")), idle=idle)
    if not idle:
        engine.on_report.append(lambda _: None)  # a watched engine skips no retry
    engine.apply(pod("alpha"), pod("beta"))
    order = ["default/running"]
    for _ in range(4):
        engine.run_until(engine.now + 1000 * SECOND, lambda: engine.finish(order[-1]))
        order.extend(engine.bindings)
    assert order[1:] == ["default/x", "default/y", "default/alpha", "default/beta"]


@pytest.mark.parametrize("key", [DURATION, TIME_LIMIT])
@pytest.mark.parametrize(
    "make",
    [
        lambda notes: pod("train", meta={"annotations": notes}),
        lambda notes: job("train", 3, template(meta={"annotations": notes})),
        lambda notes: make_pod("train").annotation(*notes.popitem()).obj(),
    ],
)
def test_a_duration_that_cannot_be_read_gets_one_warning(make, key):
    assert then(Engine(), make({key: "48h"})).warnings == []
    (warning,) = then(Engine(), make({key: "2w"})).warnings
    assert f'/default/train: the annotation {key} is ignored: found text "2w"' in warning
