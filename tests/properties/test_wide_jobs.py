"""Sessions read only the changed pods of a wide job. That must decide as reading the whole cluster does.

A fork starts without a cache, and an engine without accelerators drops its cache before each session.
"""

import sys
from collections import Counter
from random import Random

import pytest
from attrs import evolve

from gangsched import Bind, Engine, Evict
from gangsched.engine.model.settings import SECOND
from gangsched.engine.volcano.cache import SessionCache
from gangsched_framework.objects import QUEUE_NAME, PodStatus, Queue
from gangsched_framework.quantity import UNIT
from gangsched_framework.testing import make_node, make_pod, make_pod_group
from tests.budget import seeds
from tests.properties.test_volcano_sessions import configuration
from tests.scheduler.host.running import app
from tests.scheduler.why.manifests import job, template, vcjob

BASE = make_pod("p").scheduler("volcano")
SPECS = [each.obj().spec for each in (BASE.requests(cpu=1), BASE.requests(cpu=2), BASE.requests(cpu=1).host_port(80))]
BURSTS = 8


class Story:
    def __init__(self, seed):
        self.draw = Random(seed)
        config = configuration(self.draw)
        if seed % 3 == 2:  # a job then evicts for all its pods
            [gang] = [plugin for tier in config["tiers"] for plugin in tier["plugins"] if plugin["name"] == "gang"]
            gang["enableJobStarving"] = False
        self.engine = Engine(config)
        self.plain = Engine(config, accelerators=False)
        self.seen = Counter()
        self.owners = []
        self.unanswered = []
        self.jobs = 0
        for name in "ab":
            self.set_queue(name)
        for name in "123":
            self.set_node(name)

    def do(self, verb, *arguments):
        for engine in (self.engine, self.plain):
            getattr(engine, verb)(*arguments)

    def some_pods(self, wanted=lambda _: True):
        pods = [pod for _, pod in sorted(self.plain.core.world.pods.items()) if wanted(pod) and not pod.deleting]
        chosen = self.draw.sample(pods, min(len(pods), self.draw.randint(1, 2)))
        return (pod for pod in chosen if self.plain.core.pod(pod.key) is pod)  # the first may take the second along

    # --- what happens in a burst

    def set_queue(self, name=None):
        limits = {"capability": {"cpu": self.draw.choice((6, 99, 99)) * UNIT}, "deserved": {"cpu": 6 * UNIT}}
        self.do("apply", Queue(name or self.draw.choice("ab"), weight=self.draw.randint(1, 3), **limits))

    def set_node(self, name=None):
        node = make_node(f"n{name or self.draw.choice('1234')}")
        self.do("apply", node.capacity(cpu=self.draw.choice((3, 5, 7)), memory="8Gi", pods=20).obj())

    def submit(self, kind=None):
        kind = kind or self.draw.choice(("own pods", "own pods in a PodGroup", "Job", "Deployment", "Volcano Job"))
        self.jobs += 1
        name = f"j{self.jobs}"
        size = self.draw.randint(10, 16)
        minimum = self.draw.choice((1, 3))
        queue = self.draw.choice("ab")
        each = template(0, self.draw.choice((1, 2)), {"annotations": {QUEUE_NAME: queue}}, schedulerName="volcano")
        if kind == "Job":
            self.do("apply", job(name, size, each, scheduling=None, completions=size + 4, backoffLimit=99))
        elif kind == "Deployment":
            self.do("apply", app(kind, name, each, replicas=size))
        elif kind == "Volcano Job":
            self.do("apply", vcjob(name, size, each, minAvailable=minimum, queue=queue))
        else:
            fields = {"spec": self.draw.choice(SPECS), "annotations": {QUEUE_NAME: queue}, "priority": self.jobs % 3}
            if kind == "own pods":
                self.owners.append(("ReplicaSet", name))
                fields["owner"] = self.owners[-1]
            else:
                self.do("apply", make_pod_group(name).min_count(minimum).annotation(QUEUE_NAME, queue).obj())
                fields["group_name"] = name
            pods = (evolve(BASE.obj(), name=f"{name}-t-{i}", uid=f"{name}-{i}", **fields) for i in range(size))
            self.do("apply", list(pods))

    def edit(self):
        for pod in self.some_pods(lambda pod: pod.workload is None):
            edits = [
                {"annotations": {**pod.annotations, "volcano.sh/task-priority": str(self.draw.randint(0, 9))}},
                {"annotations": {**pod.annotations, "volcano.sh/preemptable": self.draw.choice(("true", "false"))}},
            ]
            if not pod.node_name:
                edits.append({"scheduling_gates": () if pod.scheduling_gates else ("hold",)})
                edits.append({"spec": self.draw.choice(SPECS)})
            if pod.group_key is None:
                edits.append({"owner": self.draw.choice((None, *self.owners))})
            self.do("apply", evolve(pod, **self.draw.choice(edits)))

    def end(self):
        verb = self.draw.choice(("evict", "finish", "fail"))
        for pod in self.some_pods(lambda pod: pod.node_name):
            self.do(verb, f"pod/{pod.key}")

    def delete(self):
        for pod in self.some_pods():
            self.do("delete", f"pod/{pod.key}")

    def clear_status(self):
        for pod in self.some_pods(lambda pod: not pod.node_name and not pod.status.nominated_node_name):
            for core in (self.engine.core, self.plain.core):
                core.update_status(core.pod(pod.key), "", PodStatus())
                core.update(core.node("n1"))  # a status alone opens no session

    def ask(self):
        self.engine.shares()

    # --- sessions

    def decisions(self, engine, until, refused):
        engine.host.bind_call = lambda bind: "the kubelet is busy" if (bind.pod, engine.now) in refused else None
        reports = []
        engine.on_report[:] = [reports.append]
        engine.run_until(until)
        return [(report.time, each) for report in reports for each in report.decisions]

    def session_without_answers(self):
        """Leave a session's bindings open, so that the next session reads their pods as Binding."""
        decisions = []
        for engine in (self.engine, self.plain):
            engine.core.advance(SECOND)
            report = engine.core.step()
            decisions.append(report.decisions if report else ())
            if report:
                others = tuple(each for each in report.decisions if not isinstance(each, Bind))
                engine._carry_out(report.with_decisions(others))
        assert decisions[0] == decisions[1]
        self.unanswered = [each for each in decisions[0] if isinstance(each, Bind)]

    def fail_unanswered(self):
        for bind in self.unanswered:
            self.seen["late failures"] += 1
            for engine in (self.engine, self.plain):
                engine.core.bind_failed(bind.pod, "the node is gone", bind.uid)
        self.unanswered = []

    def compare(self):
        now = self.engine.now
        seconds = range(now, now + self.draw.randint(2, 5) * SECOND, SECOND)
        pods = sorted(self.plain.core.world.pods)
        refused = {(pod, time) for pod in pods for time in seconds if self.draw.random() < 0.15}
        fork = self.engine.fork()
        decisions = self.decisions(self.engine, seconds[-1], refused)
        assert decisions == self.decisions(fork, seconds[-1], refused)
        assert decisions == self.decisions(self.plain, seconds[-1], refused)
        for time, each in decisions:
            if isinstance(each, Bind):
                self.seen["failed bindings" if (each.pod, time) in refused else "bindings"] += 1
            elif isinstance(each, Evict):
                self.seen["evictions"] += 1

    def play(self):
        changes = [self.edit, self.end, self.delete] * 8 + [self.clear_status] * 4
        changes += [self.set_node, self.submit, self.set_queue, self.ask]
        kinds = ["own pods", "own pods in a PodGroup", self.draw.choice(("Job", "Deployment", "Volcano Job"))]
        for kind in self.draw.sample(kinds, 3):  # the first takes all the room, so that the others may evict
            self.submit(kind)
            self.compare()
        for _ in range(BURSTS):
            self.fail_unanswered()
            for change in self.draw.choices(changes, k=self.draw.randint(1, 3)):
                change()
            if self.draw.random() < 0.25:
                self.session_without_answers()
            self.compare()
        return self.seen


@pytest.mark.quick(only=["2"])
@pytest.mark.parametrize("seed", seeds(12, 300))
def test_an_engine_decides_as_its_fork_and_as_without_accelerators(seed):
    assert Story(seed).play()["bindings"]


def test_the_stories_have_evictions_and_failed_bindings():
    assert set(Story(0).play()) == {"bindings", "failed bindings", "late failures", "evictions"}


@pytest.mark.quick(only=["_observe_pod-1"])
@pytest.mark.parametrize(
    ("source", "seed"), [("_observe_pod", 1), ("answered", 0), ("_observe_status", 0), ("close", 1)]
)
def test_a_story_fails_if_one_kind_of_change_is_not_noted(monkeypatch, source, seed):
    pod_changed = SessionCache.pod_changed

    def forgetful(cache, pod, **options):
        before = {key: set(pods) for key, pods in cache._noted.items()}
        pod_changed(cache, pod, **options)
        if source in (sys._getframe(1).f_code.co_name, sys._getframe(2).f_code.co_name):
            cache._noted = before

    monkeypatch.setattr(SessionCache, "pod_changed", forgetful)
    with pytest.raises(AssertionError):
        Story(seed).play()
