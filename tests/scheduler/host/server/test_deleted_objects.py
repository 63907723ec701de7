"""A long-lived engine keeps no entry for an object that its user has deleted."""

from datetime import timedelta

import pytest

from gangsched import Engine, GangschedError
from gangsched_framework.api import wait
from gangsched_framework.durations import SECOND
from gangsched_framework.objects import QUEUE_NAME
from gangsched_framework.testing import make_pod, make_pod_group
from tests import kueue_manifests as kueue
from tests.budget import first
from tests.reachable import entries
from tests.scheduler.host.running import HIGH, app, lasting
from tests.scheduler.replay.noted import replayed
from tests.scheduler.replay.traces import add, composite, delete, group
from tests.scheduler.why.manifests import conf, dumped, job, node, obj, owned_by, pod, queue, template, vcjob, with_meta

BOUNDED = {
    *("ColumnCache._columns", "ColumnCache._commons", "ColumnCache._numbers", "Memo._kept", "Accounts._vectors"),
    *("Capabilities.for_spec", "SumsCache._sums", "FactsOfTable._known"),
}
"""Caches by the shape of a pod, each with a limit of its own."""
RESULTS = {"Host.evicted", "PastUse.records"}
"""``Engine.evicted`` promises every victim, and the policy ``fairshare`` ranks a queue's name by its past usage."""


class Hold:
    def permit(self, state, pod, node_name):
        return wait(timedelta(seconds=5)) if pod.name.startswith("held") else None


def event_about(name, reason):
    fields = {"involvedObject": {"kind": "Pod", "name": name}, "type": "Warning", "reason": reason, "message": "text"}
    return obj("v1", "Event", f"{name}.{reason.lower()}", **fields)


def objects_of_round(n, scheduler):
    """Objects of many kinds, with names that no other round has."""
    each = template(1, meta=lasting(10**6), schedulerName=scheduler)
    owned = pod(f"listed{n}-x", 1, meta=owned_by("batch/v1", "Job", f"listed{n}"), nodeName=f"n{n}")
    return [
        node(f"n{n}", 18),
        queue(f"q{n}"),
        pod(f"bare{n}", 1, meta={"annotations": {QUEUE_NAME: f"q{n}"}}, schedulerName=scheduler),
        pod(f"big{n}", 99, meta={"namespace": f"team{n}"}, schedulerName=scheduler),
        pod(f"held{n}", 0),
        job(f"gang{n}", 2, each),
        job(f"plain{n}", 2, each, scheduling=None, completions=4),
        job(f"failing{n}", 1, each, backoffLimit=0),
        job(f"done{n}", 1, each, ttlSecondsAfterFinished=10**6),
        job(f"paused{n}", 1, each, suspend=True),
        job(f"late{n}", 1, each, activeDeadlineSeconds=2, ttlSecondsAfterFinished=1),
        job(f"patient{n}", 1, each, activeDeadlineSeconds=10**6),
        pod(f"limited{n}", 0, activeDeadlineSeconds=10**6),
        *(event_about(f"listed{n}-x", reason) for reason in ("FailedScheduling", "Killing", "BackOff", "FailedMount")),
        job(f"huge{n}", 3, template(20, schedulerName=scheduler)),
        app("Deployment", f"web{n}", each),
        app("StatefulSet", f"db{n}", each),
        app("DaemonSet", f"logs{n}", template(0)),
        composite(f"tree{n}", 1),
        group(f"leaf{n}", 1, f"tree{n}"),
        pod(f"member{n}", 1, schedulingGroup={"podGroupName": f"leaf{n}"}),
        dumped(job(f"listed{n}", 1, scheduling=None)),
        dumped(owned, phase="Running"),
        dumped(with_meta(owned, name=f"listed{n}-y"), phase="Failed"),
        dumped(
            with_meta(owned, name=f"unlisted{n}-y", **owned_by("batch/v1", "Job", f"unlisted{n}")), phase="Succeeded"
        ),
        make_pod_group(f"built{n}").min_count(1).obj(),
        make_pod(f"built{n}-0").requests(gpu=1).in_group(f"built{n}").obj(),
        *([vcjob(f"vc{n}", 1, each, queue=f"q{n}")] if scheduler == "volcano" else []),
    ]


def live_one_round(engine, n, scheduler, more):
    def pass_time():
        engine.run_until(engine.now + 3 * SECOND)
        return engine.cluster.jobs, engine.cluster.nodes, engine.shares()

    objects = [*objects_of_round(n, scheduler), *more(n)]
    engine.apply(objects)
    pass_time()
    engine.finish(next(key for key in engine.bindings if "plain" in key))
    engine.finish(f"job/done{n}")
    engine.fail(f"job/failing{n}")
    engine.evict(f"job/gang{n}")
    engine.evict(f"pod/bare{n}")
    urgent = pod(f"urgent{n}", 14, priorityClassName="high", schedulerName=scheduler)
    engine.apply(urgent)
    pass_time()
    engine.delete(urgent, *reversed(objects))
    pass_time()
    assert not engine.cluster.pods


def queued_in_kueue(n):
    return [*kueue.queue(f"cq{n}", {"a": 2}), kueue.job(f"admitted{n}", f"cq{n}"), kueue.job(f"over{n}", f"cq{n}", 3)]


ENGINES = {
    "kube": {},
    "idle": {"idle": True, "finish_by_duration": True},
    "permit": {"plugins": [Hold]},
    "volcano": {"config": conf("enqueue, allocate, preempt, reclaim, backfill")},
    "kueue": {},
    "drf": {"policy": "drf"},
    "fairshare": {"policy": "fairshare"},
    "proportion": {"policy": "proportion"},
    "easy": {"policy": "easy", "finish_by_duration": True},
}


@pytest.fixture
def eager_sweeps(monkeypatch):
    monkeypatch.setattr("gangsched.host.server.leftovers.FEW_ENTRIES", 0)


@pytest.mark.quick(only=["kueue"])
@pytest.mark.usefixtures("eager_sweeps")
@pytest.mark.parametrize("name", first(6, ENGINES))
def test_nothing_grows_while_objects_come_and_go(name):
    engine, sizes = Engine(**ENGINES[name]), []
    engine.apply(HIGH, [kueue.flavor()] if name == "kueue" else [])
    scheduler = "volcano" if name == "volcano" else "default-scheduler"
    for n in range(4):
        live_one_round(engine, n, scheduler, queued_in_kueue if name == "kueue" else lambda _: [])
        sizes.append(entries(engine, without=BOUNDED | RESULTS))
    assert [path for path in sizes[3] if sizes[0][path] < sizes[1][path] < sizes[2][path] < sizes[3][path]] == []


@pytest.mark.parametrize("phase", ["Succeeded", "Failed"])
def test_the_note_that_a_pod_was_written_by_hand_ends_with_the_pod(phase):
    engine = Engine()
    written = pod("j-a", meta=owned_by("batch/v1", "Job", "j"))
    engine.apply(node("n"), written)
    engine.run()
    notes = engine.decoder.context.facts["written by hand"]
    assert len(notes) == 1
    engine.apply({**written, "spec": {**written["spec"], "nodeName": "n"}, "status": {"phase": phase}})
    assert not notes


def test_a_sweep_remembers_an_owner_whose_finished_pod_still_exists():
    def finished_pod_of(owner):
        return dumped(pod(f"{owner}-x", meta=owned_by("batch/v1", "Job", owner), nodeName="n"), phase="Succeeded")

    engine = Engine()
    engine.apply(node("n"), finished_pod_of("kept"))
    for n in range(50):
        engine.apply(finished_pod_of(f"gone{n}"))
        engine.delete(finished_pod_of(f"gone{n}"))
    assert engine.why("job/kept").state == "finished"
    with pytest.raises(GangschedError, match="gone0"):
        engine.why("job/gone0")


def test_a_sweep_gives_no_uid_twice_and_no_name_that_a_job_still_counts():
    engine, uids = Engine(), set()
    engine.apply(node("n"), job("long", 1, scheduling=None, completions=3))
    engine.run()
    engine.finish("long-00000")
    engine.apply(job("long", 0, scheduling=None, completions=3))
    for n in range(50):
        engine.apply(pod("again"), job(f"short{n}", 1))
        uids.add(engine.cluster.pods["default/again"].uid)
        engine.delete("pod/again", f"job/short{n}")
    engine = engine.fork()
    engine.apply(job("long", 1, scheduling=None, completions=3), job("short0", 1), job("short49", 1))
    names = sorted(each.name for each in engine.cluster.pods.values())
    assert (len(uids), names) == (50, ["long-00002", "short0-00000", "short49-00001"])


@pytest.mark.usefixtures("eager_sweeps")
def test_a_trace_keeps_its_generated_names(tmp_path):
    events = [add(0, node("n")), add(0, job("a", 1)), delete(1, "Job", "a"), add(2, job("a", 1))]
    assert sorted(row["pod"] for row in replayed(tmp_path, events).pods)[-1].endswith("a-00001")


@pytest.mark.usefixtures("eager_sweeps")
@pytest.mark.parametrize(("deletions", "number"), [(["b", "a"], 1), (["a", "b"], 0), ([["a", "b"]], 0)])
def test_a_sweep_spares_the_names_of_the_one_job_that_was_just_deleted(deletions, number):
    engine, indexed = Engine(), job("a", 2, scheduling=None, completionMode="Indexed")
    engine.apply(indexed, job("b", 1, scheduling=None))
    for names in deletions:
        engine.delete(names)
    engine.apply(indexed)
    assert sorted(engine.cluster.pods) == [f"default/a-{index}-0000{number}" for index in (0, 1)]
