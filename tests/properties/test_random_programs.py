"""Whatever a program reads, edits or copies, an engine that skips retries across calls answers as a watched one does.

A program is a list of calls that is drawn before any engine exists, so both engines get the same one.
"""

import pickle
from datetime import timedelta
from random import Random

import pytest
from attrs import evolve

from gangsched import Engine, GangschedError, make_composite_pod_group, make_node, make_pod_group, make_pods
from gangsched.engine.inspection import Inspector
from gangsched.engine.model.decisions import SetCondition
from gangsched.host.time import lag
from gangsched_framework.objects import Pod
from tests.budget import in_ci, seeds

DURATION = "gangsched.dev/duration"
NODES = ("n0", "n1", "n2")
CALLS = 40


class Program:
    """Holds what a user's program holds: its engine, an early reference to the core, and what its callbacks heard."""

    def __init__(self, *, has_durations, is_watched, folder):
        self.has_durations, self.is_watched, self.folder = has_durations, is_watched, folder
        self.cycles, self.heard = [], []
        self.go_on_with(Engine(finish_by_duration=has_durations))
        self.engine.apply(map(node, NODES))

    def go_on_with(self, engine):
        self.engine, self.core, self.cluster = engine, engine.core, engine.cluster
        Inspector(engine.core).before_each_cycle(self.cycles.append)
        if self.is_watched:
            engine.on_report.append(ignore)

    def hear(self, report):
        self.heard.append(told(report))


def ignore(report):
    """A callback makes an engine run every retry."""


def told(report):
    return report and (report.cycle, report.time, report.entity, report.attempt, report.decisions)


# --- objects ----------------------------------------------------------------------------------------------------------


def node(name, taint=None):
    builder = make_node(name).capacity(gpu=8).label("rack", name[-1])
    return (builder.taint(taint, effect="NoExecute") if taint else builder).obj()


def workload(kind, name, *, pods, gpus, seconds, image="a"):
    container = {"name": "c", "image": image, "resources": {"limits": {"nvidia.com/gpu": gpus}}}
    template = {"metadata": {"labels": {"app": name}}, "spec": {"containers": [container]}}
    if kind == "Deployment":
        spec = {"replicas": pods, "minReadySeconds": 30, "selector": {"matchLabels": {"app": name}}}
        return {
            "apiVersion": "apps/v1",
            "kind": kind,
            "metadata": {"name": name},
            "spec": {**spec, "template": template},
        }
    template["spec"]["restartPolicy"] = "Never"
    metadata = {"name": name, "annotations": {DURATION: f"{seconds}s"}}
    spec = {"parallelism": pods, "completions": pods, "template": template}
    return {"apiVersion": "batch/v1", "kind": kind, "metadata": metadata, "spec": spec}


def with_rule(pods, rule):
    """These rules read the pods of other jobs through caches of their own."""
    match rule:
        case "apart":
            return pods.label("kind", "shy").anti_affinity("rack", {"kind": "shy"})
        case "spread":
            return pods.label("kind", "even").spread("rack", {"kind": "even"})
        case "port":
            return pods.host_port(80)
    return pods


def job(draw, name, shapes, priorities=(0, 0, 0, 5), rules=()):
    priority, seconds = draw.choice(priorities), draw.choice((200, 500, 1500))
    rule = rules and draw.choice(rules)

    def root(builder):
        return builder.priority(priority).annotation(DURATION, f"{seconds}s")

    def gang(builder):
        count, gpus = draw.choice(((1, 8), (2, 4), (2, 8), (3, 5), (9, 2)))
        group = builder.priority(priority).min_count(count).obj()
        pods = make_pods(count, group.name).requests(gpu=gpus).priority(priority).in_group(group)
        return [group, *with_rule(pods, rule).obj()]

    match draw.choice(shapes):
        case "pods":
            return root(make_pods(2, name).requests(gpu=draw.choice((4, 8)))).obj()
        case "gang":
            return gang(root(make_pod_group(name)))
        case "rack":
            return gang(root(make_pod_group(name).topology("rack")))
        case "tree":
            children = [each for role in "ab" for each in gang(make_pod_group(name + role).parent(name))]
            return [root(make_composite_pod_group(name)).min_group_count(draw.choice((1, 2))).obj(), *children]
        case kind:
            return [workload(kind, name, pods=2, gpus=draw.choice((2, 8)), seconds=seconds)]


# --- calls ------------------------------------------------------------------------------------------------------------


def statuses(pods):
    return {key: pod.status for key, pod in pods.items()}


def nodes(cluster):
    return {name: (each.free, [(pod.key, pod.status) for pod in each.pods]) for name, each in cluster.nodes.items()}


def jobs(cluster):
    return {name: (each.state, [pod.status for pod in each.pods]) for name, each in cluster.jobs.items()}


def go_on_with_a_fork(program):
    program.go_on_with(program.engine.fork())


def go_on_with_a_pickle(program):
    program.go_on_with(pickle.loads(pickle.dumps(program.engine)))


def go_on_with_a_checkpoint(program):
    program.engine.save(program.folder / "engine.json")
    program.go_on_with(Engine.load(program.folder / "engine.json"))


def listen_for_a_while(program):
    program.engine.on_report.append(program.hear)
    program.engine.run_until(program.engine.now + 25 * 10**9)
    program.engine.on_report.remove(program.hear)
    return list(program.heard)


READS = {
    "pods": lambda program: statuses(program.cluster.pods),
    "groups": lambda program: {key: group.conditions for key, group in program.cluster.groups.items()},
    "jobs": lambda program: jobs(program.cluster),
    "next_due": lambda program: program.engine.next_due(),
    "the core's next_due": lambda program: program.core.next_due(),
    "queue_state": lambda program: program.engine.queue_state(),
    "shares": lambda program: program.engine.shares(),
    "warnings": lambda program: program.engine.warnings,
    "step": lambda program: told(program.engine.step()),
    "a fork's pods": lambda program: statuses(program.engine.fork().cluster.pods),
    "fork": go_on_with_a_fork,
    "pickle": go_on_with_a_pickle,
    "checkpoint": go_on_with_a_checkpoint,
    "late callback": listen_for_a_while,
}
"""The calls that could show a skipped retry."""

BLIND_READS = {
    "bindings": lambda program: (program.engine.now, dict(program.engine.bindings)),
    "nodes": lambda program: nodes(program.cluster),
    "run_ready": lambda program: list(map(told, program.engine.run_ready())),
}
"""The reads during which the skipping goes on."""


def edit(draw, number, shapes):
    """Draw a call that changes the cluster. It may name a job that has ended, and must then fail alike."""
    name, some_node = f"j{draw.randrange(number + 1)}", draw.choice(NODES)
    if shapes and draw.random() < 0.6:
        objects = job(draw, f"j{number}", shapes)
        return f"apply j{number}", lambda program: program.engine.apply(objects)
    edits = {
        f"delete {name}": lambda program: program.engine.delete(name),
        f"finish {name}": lambda program: program.engine.finish(name),
        f"fail {name}": lambda program: program.engine.fail(name),
        f"evict {name}": lambda program: program.engine.evict(name),
        f"drain {some_node}": lambda program: program.engine.drain(some_node),
        f"lose {some_node}": lambda program: program.engine.delete(f"node/{some_node}"),
        f"taint {some_node}": lambda program: program.engine.apply(node(some_node, taint="broken")),
        f"restore {some_node}": lambda program: program.engine.apply(node(some_node)),
        f"add n{number + 3}": lambda program: program.engine.apply(node(f"n{number + 3}")),
    }
    if "Deployment" in shapes:
        service = workload("Deployment", "web", pods=2, gpus=4, seconds=0, image=f"v{number}")
        edits["roll out"] = lambda program: program.engine.apply(service)
    return draw.choice(list(edits.items()))


def edit_of_tree(draw, objects):
    """Draw a change of one job, from its objects as they were applied. It brings back what has ended since."""
    pod = draw.choice([each for each in objects if isinstance(each, Pod)])
    group = draw.choice([each for each in objects if not isinstance(each, Pod)])
    extra = evolve(pod, name=f"{pod.name}x", uid=f"{pod.uid}x")
    stray = make_pods(1, extra.name).node("unknown").obj()

    minimum = draw.choice((1, 2, 3))
    edits = {
        f"add {extra.name}": lambda program: program.engine.apply(extra),
        f"delete {pod.name}": lambda program: program.engine.delete(pod),
        f"label {pod.name}": lambda program: program.engine.apply(evolve(pod, labels={"kind": "shy"})),
        f"delete {group.name}": lambda program: program.engine.delete(group),
        f"apply {group.name} again": lambda program: program.engine.apply(group),
        f"set the minimum of {group.name}": lambda program: program.engine.apply(evolve(group, minimum=minimum)),
        f"lower the priority of {group.name}": lambda program: program.engine.apply(evolve(group, priority=-1)),
        f"run {extra.name} on an unknown node": lambda program: program.engine.apply(stray),
    }
    return draw.choice(list(edits.items()))


def wait(draw, inner=None):
    """Draw a ``run_until``. Some end at a whole second, when the queue is flushed, and some make a call there."""
    delay = timedelta(seconds=draw.choice((1, 7, 60, 130, 400)), milliseconds=draw.choice((0, 0, 500)))

    def call(program):
        seen = []
        events = inner and (lambda: seen.append(outcome(inner[1], program)))
        program.engine.run_until(program.engine.now + delay // timedelta(microseconds=1) * 1000, events)
        return seen

    return f"wait {delay}" + (f" and {inner[0]}" if inner else ""), call


def run(program):
    """With durations, only the cycles that change something must have a report.

    A cycle writes a condition only if it differs from the last one written, and the omitted reports wrote some. So
    those writes are left out here. The events have the same messages, and the later reads compare the conditions.
    """
    reports = program.engine.run()
    if not program.has_durations:
        return list(map(told, reports))
    return [told(without_conditions(each)) for each in reports if each.changed]


def without_conditions(report):
    return evolve(report, decisions=tuple(each for each in report.decisions if not isinstance(each, SetCondition)))


def calls(seed):
    draw = Random(seed)
    # Only the first read after a skip can be stale, so each read is the most frequent one of some programs.
    reads = list(READS.items())
    reads += [reads[seed % len(reads)]] * len(reads)
    shapes = ("pods", "gang", "gang", "rack", "tree", *(("Job", "Deployment") if seed % 3 == 2 else ()))
    in_events = [item for item in READS.items() if item[0] in ("pods", "groups", "jobs", "queue_state", "next_due")]
    for number in range(CALLS):
        change = edit(draw, number, shapes)
        if draw.random() < 0.25:
            yield wait(draw, draw.choice((change, change, *BLIND_READS.items(), draw.choice(in_events))))
        else:
            yield change
            yield wait(draw)
        if draw.random() < 0.4:
            yield draw.choice(list(BLIND_READS.items()))
        if draw.random() < 0.3:
            yield draw.choice(reads)
    yield "run", run
    yield from READS.items()


def calls_on_trees(seed):
    """Trees pile up, and the program changes them and their rivals before it reads their messages."""
    draw = Random(seed)
    priorities = ((0,), (0, 0, 0, 5), (0, 0, 0, 0, 5, -1))[seed % 3]
    rules = (None, None, "apart", "spread", "port") if seed % 2 else ()
    reads = [item for item in READS.items() if item[0] in ("pods", "groups", "queue_state", "fork", "checkpoint")]
    trees = []
    for number in range(CALLS // 2):
        trees.append(job(draw, f"j{number}", ("tree", "tree", "rack"), priorities, rules))
        yield f"apply j{number}", lambda program, objects=trees[-1]: program.engine.apply(objects)
        yield wait(draw)
        for _ in range(draw.randrange(3)):
            change = edit_of_tree(draw, draw.choice(trees[-6:])) if draw.random() < 0.7 else edit(draw, number, ())
            yield draw.choice((change, change, wait(draw, change)))
        if draw.random() < 0.3:
            yield draw.choice(reads)
            yield from reads[:2]
    yield from READS.items()


def victims(draw, name):
    """Draw a job of lower priority than every tree."""
    group = make_pod_group(name).min_count(draw.choice((1, 2))).priority(-1).disruption(draw.choice(("all", "single")))
    pods = make_pods(2, name).requests(gpu=draw.choice((1, 3))).priority(-1)
    match draw.choice(("pods", "gang", "gang", "placed gang")):
        case "pods":
            return pods.obj()
        case "gang":
            return [group.obj(), *pods.in_group(name).obj()]
        case _:
            return [group.obj(), *pods.requests(gpu=0, cpu=0).in_group(name).node(draw.choice(NODES)).obj()]


def edit_of_victim(draw, objects):
    """Draw a change of a job that the waiting trees could evict."""
    pod = draw.choice([each for each in objects if isinstance(each, Pod)])
    edits = {
        f"delete {pod.name}": lambda program: program.engine.delete(pod),
        f"finish {pod.name}": lambda program: program.engine.finish(f"pod/{pod.name}"),
        f"evict {pod.name}": lambda program: program.engine.evict(f"pod/{pod.name}"),
        f"delete {objects[0].name}": lambda program: program.engine.delete(objects[0]),
        f"raise {objects[0].name}": lambda program: program.engine.apply(evolve(objects[0], priority=9)),
    }
    return draw.choice(list(edits.items()))


def calls_beside_victims(seed):
    """Trees pile up beside jobs of lower priority, and the program changes those before it reads the messages."""
    draw = Random(seed)
    low = []
    for number in range(CALLS // 2):
        if number % 3 == 0:
            low.append(victims(draw, f"low{number}"))
            yield f"apply low{number}", lambda program, objects=low[-1]: program.engine.apply(objects)
        tree = job(draw, f"j{number}", ("tree",), priorities=(0, 0, 5))
        yield f"apply j{number}", lambda program, objects=tree: program.engine.apply(objects)
        yield wait(draw)
        if draw.random() < 0.5:
            yield edit_of_victim(draw, draw.choice(low[-3:]))
        if draw.random() < 0.3:
            yield from list(READS.items())[:2]
    yield from READS.items()


def outcome(call, program):
    try:
        return call(program)
    except GangschedError as refusal:
        return str(refusal)


def compare(seed, folder, calls=calls):
    """Play one program with and without a watcher. Return how many cycles each engine really ran."""
    has_durations = seed % 4 != 3
    unwatched = Program(has_durations=has_durations, is_watched=False, folder=folder)
    watched = Program(has_durations=has_durations, is_watched=True, folder=folder)
    for number, (name, call) in enumerate(calls(seed)):
        assert outcome(call, unwatched) == outcome(call, watched), f"call {number}: {name}"
    return len(unwatched.cycles), len(watched.cycles)


def compare_some(folder, some_seeds):
    for seed in some_seeds:
        compare(seed, folder)


@pytest.mark.quick(seeds=[2, 3])  # with workloads, and without durations; the next test compares seed 0
@pytest.mark.parametrize("seed", seeds(14, 100))
def test_every_value_is_as_if_each_retry_had_run(seed, tmp_path):
    compare(seed, tmp_path)


@pytest.mark.quick(seeds=[1])
@pytest.mark.parametrize("seed", seeds(6, 120))
def test_edits_of_waiting_trees_are_as_if_each_retry_had_run(seed, tmp_path):
    compare(seed, tmp_path, calls_on_trees)


@pytest.mark.quick(seeds=[0])
@pytest.mark.parametrize("seed", seeds(4, 100))
def test_edits_of_possible_victims_are_as_if_each_retry_had_run(seed, tmp_path):
    compare(seed, tmp_path, calls_beside_victims)


@pytest.mark.quick(only=[])
def test_the_programs_skip_many_retries(tmp_path):
    few, many = compare(0, tmp_path)
    assert few < many / 2


@pytest.mark.parametrize("reader", [in_ci("groups"), "next_due", in_ci("pods"), in_ci("jobs")])
def test_one_reader_that_does_not_catch_up_is_noticed(reader, monkeypatch, tmp_path):
    plain = READS[reader]

    def stale(program):
        with program.engine._driver.lag.unseen():
            return plain(program)

    monkeypatch.setitem(READS, reader, stale)
    with pytest.raises(AssertionError, match=f"call .*{reader}"):
        compare_some(tmp_path, range(list(READS).index(reader), 200, len(READS)))


@pytest.mark.slow
def test_a_core_that_does_not_catch_up_is_noticed(monkeypatch, tmp_path):
    monkeypatch.delattr(lag._Unread, "__getattribute__")
    with pytest.raises(AssertionError, match="call "):
        compare_some(tmp_path, range(8))
