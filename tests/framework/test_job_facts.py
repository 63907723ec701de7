"""A plugin gets a job's name, queue and columns, and they are the same by every route."""

import pytest

from gangsched import (
    Engine,
    GangschedError,
    engine_at,
    make_composite_pod_group,
    make_node,
    make_pod,
    make_pod_group,
    make_pods,
    replay_trace,
)
from gangsched.replay.job_level.events import reader
from gangsched_framework.api import Preemption, PreemptionUnit
from gangsched_framework.durations import DURATION
from gangsched_framework.testing import FakeHandle, make_snapshot

DEADLINE, USER = "column.gangsched.dev/deadline", "column.gangsched.dev/user"
QUEUE = "scheduling.volcano.sh/queue-name"
HAS_DEADLINE = {DEADLINE: "600"}
ON_BOTH_PATHS = pytest.mark.parametrize("path", ["job-level", "engine"])


def facts(job):
    return job.name, job.queue, dict(job.columns)


class Witness(Preemption):
    """Notes what each extension point learns."""

    def __init__(self, args, handle):
        super().__init__(args, handle)
        self.seen = {}

    def export_state(self):
        """A copy begins without notes."""

    def restore_state(self, state):
        pass

    def note(self, point, job):
        self.seen.setdefault(point, {})[job.name] = facts(job)

    def sort_key(self, job):
        self.note("sort", job)
        return job.arrival

    def pre_enqueue(self, pod):
        self.note("gate", self.handle.job(pod))

    def filter(self, state, pod, node):
        self.note("filter", self.handle.job(pod))

    def victims(self, preemptor, running):
        self.note("preemptor", preemptor)
        for unit in running:
            self.note("victim", unit)
        return []


def seen_in(engine):
    return next(iter(engine.core.frameworks.values())).plugins["Witness"].seen


def annotated(builder, annotations):
    for key, text in annotations.items():
        builder = builder.annotation(key, text)
    return builder.in_queue("ops").obj()


def lone_pod(name, annotations=HAS_DEADLINE):
    return annotated(make_pod(name).requests(gpu=8), annotations)


def gang(name, annotations=HAS_DEADLINE):
    group = annotated(make_pod_group(name).min_count(2), annotations)
    return [group, *make_pods(2, name).in_group(name).requests(gpu=4).obj()]


def tree(name, annotations=HAS_DEADLINE):
    root = annotated(make_composite_pod_group(name).min_group_count(1), annotations)
    workers = make_pod_group(f"{name}-workers").parent(name).min_count(2).obj()
    return [root, workers, *make_pods(2, name).in_group(workers).requests(gpu=4).obj()]


def batch_job(name, annotations=HAS_DEADLINE):
    container = {"name": "main", "image": "app", "resources": {"limits": {"nvidia.com/gpu": 8}}}
    template = {
        "metadata": {"annotations": {QUEUE: "ops", **annotations}},
        "spec": {"restartPolicy": "Never", "containers": [container]},
    }
    return {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": name}, "spec": {"template": template}}


@pytest.mark.quick(every=1)
@pytest.mark.parametrize("make", [lone_pod, gang, tree, batch_job])
def test_each_extension_point_gets_the_same_answers(make):
    engine = Engine(policy="fifo", plugins=[Witness])
    engine.apply(make_node("n1").capacity(gpu=8).obj(), make("first"))
    engine.run()
    engine.apply(make("second"))
    engine.run()
    first, second = ({name: (name, "ops", {"deadline": 600})} for name in ("first", "second"))
    both = first | second
    seen = seen_in(engine)
    assert (seen["sort"], seen["gate"], seen["victim"], seen["preemptor"]) == (both, both, first, second)
    assert seen["filter"]["first"] == first["first"]


def test_a_fake_handle_knows_the_job_and_a_pods_column_comes_first():
    group = make_pod_group("train").min_count(1).in_queue("ops").annotation(DEADLINE, "600").annotation(USER, "ann")
    pod = make_pod("train-0").in_group("train").annotation(USER, "bob").obj()
    handle = FakeHandle(make_snapshot([], pods=[pod], groups=[group.obj()]))
    assert facts(handle.job(pod)) == ("train", "ops", {"deadline": 600, "user": "bob"})
    assert facts(handle.job(make_pod("web").obj())) == ("web", "default", {})


def test_a_unit_that_a_test_builds_knows_its_pods_job():
    pod = lone_pod("web")
    assert facts(PreemptionUnit(pod.entity_key, 0, (pod,))) == ("web", "ops", {"deadline": 600})


# The teams spell numbers, which must stay text as the queues do.
TABLE = {
    "JobName": ["first", "", "fix"],
    "submit": [0, 10, 20],
    "duration": [600] * 3,
    "gpus": [8] * 3,
    "team": ["7", "", "42"],
    "deadline": [1, 2, 3],
}
OF_TABLE = {
    "first": ("first", "7", {"JobName": "first", "team": "7", "deadline": 1}),
    "job-000002": ("job-000002", "default", {"deadline": 2}),
    "fix": ("fix", "42", {"JobName": "fix", "team": "42", "deadline": 3}),
}


def test_a_table_gives_the_same_answers_in_a_fork_and_after_a_checkpoint(tmp_path):
    engine = engine_at(TABLE, "1m", nodes="1x8gpu", policy="fifo", plugins=[Witness], quiet=True)
    engine.save(tmp_path / "saved")
    for copy in (engine.fork(), Engine.load(tmp_path / "saved", plugins=[Witness])):
        copy.run()
        waiting = {name: OF_TABLE[name] for name in ("job-000002", "fix")}
        assert seen_in(copy)["filter"] == seen_in(copy)["gate"] == waiting
        assert seen_in(copy)["victim"]["job-000002"] == OF_TABLE["job-000002"]


def replayed(trace, sort_key, path):
    plugin = type("Mine", (), {"sort_key": sort_key})
    replay = replay_trace(trace, "1x8gpu", policy="fifo", plugins=[plugin], full_engine=path == "engine", quiet=True)
    assert replay.summary["path"] == path
    return replay


def first_if(expected):
    """Return a key that starts a job before all others if it has exactly these facts."""
    return lambda self, job: (job.name, job.queue, job.columns or None) != expected


@ON_BOTH_PATHS
@pytest.mark.parametrize(("name", "starts"), [("job-000002", [600, 0, 1200]), ("fix", [600, 1200, 0])])
def test_a_sort_reads_a_tables_teams_and_names_on_both_paths(name, starts, path):
    replay = replayed(TABLE | {"submit": [0, 0, 0]}, first_if(OF_TABLE[name]), path)
    assert [job["placed"] for job in replay.whole_jobs] == starts
    assert "team" not in replay.whole_jobs[0], "the result tables already have that column, as queue"


@ON_BOTH_PATHS
@pytest.mark.quick(every=1)
@pytest.mark.parametrize("make", [lone_pod, gang, tree, batch_job])
def test_a_sort_reads_the_names_and_queues_of_an_event_trace_on_both_paths(make, path, monkeypatch):
    monkeypatch.setattr(reader, "FEWEST_JOBS", 2)
    events = [{"t": 0, "add": make(name, {DURATION: "10m"})} for name in ("first", "second")]
    replay = replayed([{"gangsched_trace": 1}, *events], first_if(("second", "ops", None)), path)
    assert [job["placed"] for job in replay.whole_jobs] == [600, 0]


def test_the_error_for_a_pods_queue_names_the_way():
    class ByTeam:
        def pre_enqueue(self, pod):
            return pod.queue

    with pytest.raises(GangschedError, match=r"handle\.job\(pod\) has its job's name, queue and columns"):
        Engine(plugins=[ByTeam]).apply(lone_pod("web"))
