"""The law of age: with the same live objects, neither the work for a job nor the memory grows with the ended jobs.

A life has rounds of the same seeded jobs, under new names and with new requests. It counts lines and entries, and reads
no clock.
"""

from collections import Counter
from random import Random

import pytest
from attrs import evolve

from gangsched import Engine, Host, Scheduler, make_node, make_pod, make_pod_group, make_queue, replay_trace
from gangsched_framework.accounting import accounts
from gangsched_framework.durations import DURATION, SECOND
from gangsched_framework.pod_spec import LabelSelector, PodAffinity, PodAffinityTerm, Requirement
from gangsched_framework.state import node_table
from gangsched_plugins.inter_pod_affinity import templates
from tests.budget import seeds
from tests.call_counts import lines_of
from tests.reachable import entries
from tests.scheduler.host.running import lasting
from tests.scheduler.why.manifests import job, obj, template

HOST, RACK = "kubernetes.io/hostname", "rack"
NODES = [
    make_node(f"n{at}").label(HOST, f"n{at}").label(RACK, f"r{at // 2}").capacity(gpu=8, cpu=64, pods=110).obj()
    for at in range(8)
]
YOUNG, OLD, PROBE = 4, 28, 3
"""A life is measured for ``PROBE`` rounds, once after ``YOUNG`` rounds and once after ``OLD``."""

WITH_A_LIMIT = {
    *("ColumnCache._columns", "ColumnCache._commons", "ColumnCache._beside", "ColumnCache._numbers"),
    *("ColumnCache._signatures", "Memo._kept", "Memo._watches", "Capabilities.for_spec", "SumsCache._sums"),
    *("FreeSpace._ways", "FreeSpace._ways_on_any_nodes", "ProportionBook._of_request", "PlacementBoards._boards"),
    *("RowCounts._columns", "RowMemo._kinds", "FactsOfTable._known", "GpuTimes._records"),
}
"""These have a fixed limit, which so short a life does not reach."""
WEAK = {"WeakKeyDictionary.data"}
"""A weak table keeps nothing alive."""
STATED = {"PastUse.records", "Tentative._amounts", "Statements.table"}
"""The manual says that a deleted Queue leaves an entry in these."""


@pytest.fixture(autouse=True)
def early_limits(monkeypatch):
    """The limits that follow the number of live objects are reached within a few rounds."""
    monkeypatch.setattr(accounts, "_FEW_SPECS", 8)
    monkeypatch.setattr(node_table, "MAX_TOUCHES", 50)
    monkeypatch.setattr(node_table, "FEW_MOVES", 8)
    monkeypatch.setattr(node_table, "MOVES_PER_OBJECT", 2)
    monkeypatch.setattr(templates, "FEW_TEMPLATES", 2)
    monkeypatch.setattr(templates, "MAX_KNOWN", 8)
    monkeypatch.setattr("gangsched.host.server.leftovers.FEW_ENTRIES", 0)
    monkeypatch.setattr("gangsched.host.server.leftovers._ENTRIES_PER_OBJECT", 1)
    monkeypatch.setattr("gangsched.host.jobs.index._FEW_CHANGES", 0)
    monkeypatch.setattr("gangsched.engine.cluster.world._FEW_CHANGES", 0)


def with_a_rack_of_its_own(builder, name):
    """The terms of JobSet's exclusive topology: near the pods of its job, and away from those of any other."""

    def term(*requirements):
        return PodAffinity(required=(PodAffinityTerm(RACK, LabelSelector((), requirements), (), LabelSelector()),))

    pod = builder.label("exclusive", name).obj()
    own = term(Requirement("exclusive", "In", (name,)))
    others = term(Requirement("exclusive", "Exists"), Requirement("exclusive", "NotIn", (name,)))
    return evolve(pod, spec=evolve(pod.spec, pod_affinity=own, pod_anti_affinity=others))


RULES = {
    "plain": lambda pod, name: pod.obj(),
    "exclusive": with_a_rack_of_its_own,
    "apart": lambda pod, name: pod.anti_affinity(HOST, {"job": name}).obj(),
    "spread": lambda pod, name: pod.spread(RACK, {"job": name}).obj(),
    "never fits": lambda pod, name: pod.anti_affinity(HOST, {"job": name}).node_selector(RACK, "none").obj(),
}


class Life:
    """Projects come and go with their Queue. Each runs a few gangs, which are deleted one round later."""

    def __init__(self, policy, seed):
        self.policy, self.seed, self.rounds, self.live = policy, seed, 0, []
        self.start()
        self.add(NODES)

    def gangs(self, queue):
        rng = Random(self.seed)
        rules = [*RULES, "exclusive"]
        rng.shuffle(rules)
        for at, rule in enumerate(rules):
            name, size = f"j{self.rounds:03}-{at}", rng.randint(2, 3)
            requests = {"gpu": rng.randint(1, 2), "cpu": f"{1000 + self.rounds}m"}
            yield make_pod_group(name).min_count(size).in_queue(queue).obj()
            for number in range(size):
                pod = make_pod(f"{name}-{number}").in_group(name).label("job", name).requests(**requests)
                yield RULES[rule](pod, name)

    def one_round(self):
        self.rounds += 1
        queue = make_queue(f"q{self.rounds:03}").obj()
        ended, self.live = self.live, [queue, *self.gangs(queue.name), *self.manifests()]
        self.add(self.live)
        self.schedule()
        self.delete(ended[::-1])
        self.schedule()

    def measure(self, after):
        """Return the lines of the rounds that follow ``after``, and the most entries that each table had in them."""
        while self.rounds < after:
            self.one_round()
        lines, most = Counter(), Counter()
        for _ in range(PROBE):
            lines += lines_of(self.one_round)
            most |= entries(self.scheduler, without=WITH_A_LIMIT | WEAK | STATED)
        return lines, most


class OnAnEngine(Life):
    def start(self):
        self.scheduler = Engine(policy=self.policy)
        self.core, self.add, self.delete = self.scheduler.core, self.scheduler.apply, self.scheduler.delete
        assert not self.scheduler.cluster.jobs  # one look starts the index of jobs

    def manifests(self):
        name = f"batch{self.rounds:03}"
        budget = {"selector": {"matchLabels": {"app": name}}, "maxUnavailable": 1}
        return [job(name, 1, template(0)), obj("policy/v1", "PodDisruptionBudget", name, spec=budget)]

    def schedule(self):
        self.scheduler.advance(20)
        self.scheduler.run_ready()
        assert self.scheduler.api_server.jobs.by_workload().labels()


class OnABareScheduler(Life):
    def start(self):
        self.scheduler = self.core = Scheduler.from_config(Engine(policy=self.policy).config)
        self.host = Host(self.core)

    def manifests(self):
        return []

    def add(self, objects):
        for each in objects:
            self.core.add(each)

    def delete(self, objects):
        for each in objects:
            self.core.delete(each)

    def schedule(self):
        self.core.advance(20 * SECOND)
        while report := self.core.step():
            self.host.carry_out(report.decisions)


def grown(young, old, *, slack):
    """A cache that starts anew goes up and down. What follows the age is several times as large."""
    return {name: (young[name], count) for name, count in old.items() if count > 2 * young[name] + slack}


@pytest.mark.quick(only=[])
@pytest.mark.parametrize("seed", seeds(1, 6))
@pytest.mark.parametrize(
    "host, policy",
    [(OnAnEngine, "kube"), (OnAnEngine, "fairshare"), (OnABareScheduler, "drf")],
    ids=["kube", "fairshare", "bare"],
)
def test_an_old_scheduler_works_and_holds_no_more_than_a_young_one(host, policy, seed):
    life = host(policy, seed)
    young_lines, young_entries = life.measure(after=YOUNG)
    old_lines, old_entries = life.measure(after=OLD)
    assert sum(bool(pod.node_name) for pod in life.core.world.pods.values()) >= 10
    assert grown(young_entries, old_entries, slack=8) == {}
    assert grown(young_lines, old_lines, slack=200) == {}
    assert old_lines.total() < 1.1 * young_lines.total()


def test_a_job_with_an_exclusive_topology_slows_no_later_one(monkeypatch):
    monkeypatch.setattr(node_table, "FEW_MOVES", 10**6)  # a restart of that log would also drop the ended templates
    engine = Engine()
    engine.apply(NODES)

    def run_jobs(numbers):
        for number in numbers:
            pods = [with_a_rack_of_its_own(make_pod(f"j{number}-{at}"), f"j{number}") for at in range(2)]
            engine.apply(pods)
            engine.run_ready()
            assert len(engine.bindings) == 2
            engine.delete(pods)

    run_jobs(range(6))
    young = lines_of(lambda: run_jobs(range(6, 12))).total()
    run_jobs(range(12, 60))
    assert lines_of(lambda: run_jobs(range(60, 66))).total() < 1.1 * young


def test_the_templates_of_waiting_gangs_do_not_count_as_ended(monkeypatch):
    """Each attempt assumes some of a gang's pods, and so brings its template back after a new start."""
    monkeypatch.undo()  # the real limits
    engine = Engine()
    engine.apply(NODES)
    for name in (f"j{number}" for number in range(40)):
        pods = (make_pod(f"{name}-{at}").in_group(name).requests(gpu=8) for at in range(3))  # a rack has room for two
        engine.apply(make_pod_group(name).min_count(3).obj(), (with_a_rack_of_its_own(pod, name) for pod in pods))

    def retry_all():
        for change in (engine.apply, engine.delete):
            change(make_pod("passing").obj())
            engine.run_until(engine.now + 11 * SECOND)

    retry_all()
    retry_all()
    lines = lines_of(retry_all)
    assert lines["Templates._note"] > 0
    assert lines["Templates._start_anew"] == 0


def test_jobs_that_never_run_leave_no_templates():
    engine = Engine()
    engine.apply(NODES)
    for number in range(40):
        pod = RULES["never fits"](make_pod(f"p{number}"), f"p{number}")
        engine.apply(pod)
        engine.run_ready()
        engine.delete(pod)
    assert 0 < entries(engine, without=WITH_A_LIMIT)["Templates._numbers"] < 20


def test_listing_the_waiting_jobs_reads_no_job_that_a_ttl_has_deleted():
    engine = Engine(finish_by_duration=True)
    engine.apply(NODES)

    def lines_after(numbers):
        for number in numbers:
            engine.apply(job(f"j{number}", 1, template(1, meta=lasting(10)), ttlSecondsAfterFinished=5))
            engine.run_until(engine.now + 20 * SECOND)
        assert engine.why() == []
        return lines_of(engine.why).total()

    young, old = lines_after(range(5)), lines_after(range(5, 40))
    assert old < 1.1 * young
    assert engine.why("job/j0").state == "finished"


def test_a_quota_on_gpus_adds_up_no_volume_claims():
    engine = Engine()
    engine.apply(NODES, obj("v1", "ResourceQuota", "gpus", spec={"hard": {"requests.nvidia.com/gpu": 4}}))
    claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}

    def lines_beside(claims):
        engine.apply(obj("v1", "PersistentVolumeClaim", f"results{number}", spec=claim) for number in range(claims))
        lines = lines_of(lambda: engine.apply(job("train", 5, template(1))))
        assert len(engine.api_server.admission.held) == 1
        engine.delete("job/train")
        return lines["claim_usage"]

    assert lines_beside(claims=2) == lines_beside(claims=40)


def test_fairshare_sorts_no_deleted_queue_again():
    engine = Engine(policy="fairshare")
    engine.apply(NODES)

    def run_projects(numbers):
        for number in numbers:
            queue = make_queue(f"q{number}").obj()
            pod = make_pod(f"p{number}").in_queue(queue.name).requests(gpu=1).obj()
            engine.apply(queue, pod)
            engine.run_ready()
            engine.advance(60)
            engine.delete(pod, queue)

    run_projects(range(3))
    young = lines_of(lambda: run_projects(range(3, 6)))
    run_projects(range(6, 60))
    assert grown(young, lines_of(lambda: run_projects(range(60, 63))), slack=50) == {}


def test_a_replay_follows_no_deleted_queue():
    def lines_for(projects):
        trace = [{"gangsched_trace": 1}, {"t": 0, "add": NODES[0]}]
        for number in range(projects):
            queue = make_queue(f"q{number}").capability(gpu=4).obj()
            pod = make_pod(f"p{number}").in_queue(queue.name).requests(gpu=1).annotation(DURATION, "30s").obj()
            trace += [{"t": 60 * number, "add": [queue, pod]}, {"t": 60 * number + 50, "delete": [pod, queue]}]
        return lines_of(lambda: replay_trace(trace, policy="proportion", quiet=True))["ShareFollower.end_instant"]

    assert 0 < lines_for(18) < 3.3 * lines_for(6)
