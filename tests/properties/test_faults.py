"""Random failures, evictions and drains end alike in an engine, in its copies, and as the events of a trace."""

from collections import Counter
from random import Random

import pytest

from gangsched import Bind, Engine, replay_trace
from gangsched_framework.durations import DURATION, SECOND
from tests import kueue_manifests
from tests.budget import seeds
from tests.scheduler.host.losses.test_faults import DISRUPTED, FAILS_ON_42, IGNORES_DISRUPTIONS
from tests.scheduler.replay.traces import add, update, write
from tests.scheduler.why.manifests import job, node, obj, pod, template, vcjob, with_meta

NODES, END = 3, 3000
POOL = {"pool": "a"}
SCHEDULERS = ("kube", "volcano", "kueue")


def workload(draw, name, scheduler):
    size = draw.randint(1, 3)
    each = template(4, 0, meta={"annotations": {DURATION: f"{draw.choice((70, 110, 190))}s"}})
    if scheduler == "volcano":
        trigger = draw.choice(({"event": "PodFailed"}, {"event": "PodEvicted"}, {"exitCode": 42}))
        action = draw.choice(("RestartJob", "RestartJob", "RestartPod", "AbortJob"))
        return vcjob(name, size, each, maxRetry=draw.randint(2, 4), policies=[{**trigger, "action": action}])
    rules = {
        "backoffLimit": draw.randint(0, 4),
        "podFailurePolicy": draw.choice((None, FAILS_ON_42, IGNORES_DISRUPTIONS)),
    }
    if draw.random() < 0.5:
        rules |= {"scheduling": None, "completions": 2 * size}
    manifest = job(name, size, each, **rules)
    if draw.random() < 0.3:
        replicated = [
            {"name": "w", "template": {"spec": job(name, size, each, scheduling=None, backoffLimit=0)["spec"]}}
        ]
        spec = {"replicatedJobs": replicated, "failurePolicy": {"maxRestarts": 2}}
        manifest = obj("jobset.x-k8s.io/v1alpha2", "JobSet", name, spec=spec)
    return with_meta(manifest, labels={"kueue.x-k8s.io/queue-name": "team"}) if scheduler == "kueue" else manifest


def ended(running, code, *, is_evicted):
    """The pod as its kubelet reports it in the end."""
    group = {"schedulingGroup": {"podGroupName": running.group_name}} if running.group_name else {}
    meta = {"deletionTimestamp": "2026-01-01T00:00:00Z"} if is_evicted else {}
    containers = [{"name": "main", "state": {"terminated": {"exitCode": code}}}]
    status = {"phase": "Failed", "containerStatuses": containers, "conditions": [DISRUPTED] if is_evicted else []}
    return pod(running.name, 4, 0, meta=meta, **group) | {"status": status}


class Story:
    """Plays random faults on an engine, and writes down the same as events."""

    def __init__(self, seed, scheduler):
        self.draw, self.options = Random(seed), {"policy": "kueue"} if scheduler == "kueue" else {}
        self.engine = Engine(finish_by_duration=True, job_order="arrival", **self.options)
        self.binds, self.calls = binds_of(self.engine), Counter()
        queues = [kueue_manifests.flavor(), *kueue_manifests.queue("team", 16)] if scheduler == "kueue" else []
        manifests = [*(node(f"n{number}", labels=POOL) for number in range(NODES)), *queues]
        manifests += [workload(self.draw, f"w{number}", scheduler) for number in range(5)]
        self.events = [add(0, each) for each in manifests]
        self.engine.run_until(0, lambda: self.engine.apply(manifests))
        for time in range(23, 400, 37):
            self.engine.run_until(time * SECOND, lambda time=time: self.events.extend(self._go_wrong(time)))
            self.engine.core._check()

    def _go_wrong(self, time):
        engine, draw = self.engine, self.draw
        nodes = engine.cluster.nodes
        if cordoned := [name for name, view in nodes.items() if view.node.unschedulable]:
            engine.apply(node(cordoned[0], labels=POOL))
            return [update(time, node(cordoned[0], labels=POOL))]
        jobs = [view for view in engine.cluster.jobs.values() if view.bound]
        if not jobs:
            return []
        chosen = draw.choice(jobs)
        running = sorted((each for each in chosen.pods if each.node_name), key=lambda each: each.key)
        name, pods = draw.choice(((chosen.name, running), (running[-1].key, running[-1:])))
        call, code = draw.choice((("fail", 1), ("fail", 42), ("evict", 143), ("drain", 143)))
        self.calls[call] += 1
        cordon = []
        if call == "drain":
            name = running[0].node_name
            pods, cordon = nodes[name].pods, [update(time, node(name, labels=POOL, unschedulable=True))]
        getattr(engine, call)(name, **({"exit_code": code} if call == "fail" else {}))
        return [*cordon, *(update(time, ended(each, code, is_evicted=call != "fail")) for each in pods)]


def binds_of(engine):
    binds = []
    engine.on_report.append(
        lambda report: binds.extend((report.time, d.pod, d.node) for d in report.decisions if isinstance(d, Bind))
    )
    return binds


@pytest.mark.quick(only=["0-kueue"])
@pytest.mark.parametrize("scheduler", SCHEDULERS)
@pytest.mark.parametrize("seed", seeds(3, 60))
def test_the_calls_give_the_same_result_as_the_events_of_a_trace(tmp_path, scheduler, seed):
    story, replayed = Story(seed, scheduler), []
    story.engine.run_until(END * SECOND)
    trace = write(tmp_path / "t.jsonl", story.events)
    replay = replay_trace(
        trace,
        until=END,
        check=True,
        quiet=True,
        on_start=lambda engine: replayed.append(binds_of(engine)),
        **story.options,
    )
    assert story.calls.total() >= 2
    assert replayed == [story.binds]
    assert replay.figures.records.failed == len(story.engine.api_server.eviction_effects.failed)


@pytest.mark.quick(only=["0-volcano"])
@pytest.mark.parametrize("scheduler", SCHEDULERS)
@pytest.mark.parametrize("seed", seeds(1, 30))
def test_a_copy_goes_on_alike_and_a_question_changes_nothing(tmp_path, scheduler, seed):
    engine, asked = Story(seed, scheduler).engine, Story(seed, scheduler).engine
    asked.whatif(drain="n0", add_nodes=1, add=workload(Random(seed), "more", scheduler))
    engine.save(tmp_path / "engine")
    endings = []
    for each in (engine.fork(), Engine.load(tmp_path / "engine"), asked, engine):
        binds = binds_of(each)
        each.drain("n1")
        each.run_until(END * SECOND)
        endings.append((binds, list(each.cluster.jobs), each.warnings))
    assert all(ending == endings[0] for ending in endings)
