"""Simulating the most promising placements first gives the reports of the plain search, which simulates them all."""

from random import Random

import pytest
from attrs import evolve

from benchmarks.switches import OFF
from gangsched import Engine
from gangsched.engine.accel.placements.board_search import BoardSearch
from gangsched.engine.kube.placement_algorithm import PlacementSearch
from gangsched.engine.model.decisions import Evict
from gangsched_framework.api import GPU, error, unresolvable
from gangsched_framework.objects import QUEUE_NAME, Pod, Queue
from gangsched_framework.testing import make_composite_pod_group, make_node, make_pod, make_pod_group, make_pods
from gangsched_plugins.node_resources_fit.plugin import NodeResourcesFit
from tests.budget import seeds
from tests.properties.same import spelled

SECOND, HOST = 10**9, "kubernetes.io/hostname"
FIT, COUNT = "NodeResourcesFit", "PodGroupPodsCount"


class Emptiest:
    keeps_to_placement = True

    def __init__(self, args, handle):
        self.handle = handle

    def score_pods(self, group, placement, pods):
        return min(100, sum(max(0, self.handle.snapshot.all_nodes[row].free(GPU)) for row in placement.rows))

    def score_placement(self, state, group, placement, assignments):
        return self.score_pods(group, placement, ())


class InvertedFit(NodeResourcesFit):
    """It inherits ceilings that do not hold for its scores."""

    name = "InvertedFit"

    def score_pods(self, group, placement, pods):
        return 100 - super().score_pods(group, placement, pods)

    def score_placement(self, state, group, placement, assignments):
        return 100 - super().score_placement(state, group, placement, assignments)


class BrokenNode:
    stateless = True

    def filter(self, state, pod, node):
        return error("broken") if node.name == "n07" else None


class Pack:
    stateless = True

    def score(self, state, pod, node):
        return 100 // (1 + max(0, node.free(GPU)))


class Healthy:
    stateless = True

    def filter(self, state, pod, node):
        return unresolvable("unhealthy") if node.name.endswith("7") else None


class OddJobsOnOddNodes:
    """It tells apart pods that are alike to all in-tree plugins."""

    stateless = True

    def filter(self, state, pod, node):
        is_odd_job = pod.labels.get("job", "").endswith(("1", "3", "5"))
        return unresolvable("an even node") if is_odd_job and int(node.name[-1]) % 2 == 0 else None


class NotesForPreBind:
    stateless = True

    def filter(self, state, pod, node):
        state.write("passed", True)

    def pre_bind(self, state, pod, node_name):
        return None if state.read("passed") else error("the cycle state is lost")


class RefusesEveryNinthCall:
    """It declares nothing, so it must get every call."""

    calls = 0

    def filter(self, state, pod, node):
        self.calls += 1
        return None if self.calls % 9 else unresolvable("the ninth call")


PLUGINS = [Pack, Healthy, OddJobsOnOddNodes, NotesForPreBind, RefusesEveryNinthCall]
DOUBLE_RUN = {"evaluation": "doubleRun"}


def configuration(resources, scorers, strategy="LeastAllocated"):
    """A profile with these weights of the resources in the placement score, and of the placement scorers."""

    def weighted(weights):
        return [{"name": name, "weight": weight} for name, weight in weights.items()]

    arguments = {"scoringStrategy": {"type": strategy, "resources": weighted(resources)}}
    profile = {
        "plugins": {"placementScore": {"disabled": [{"name": "*"}], "enabled": weighted(scorers)}},
        "pluginConfig": [{"name": FIT, "args": arguments}],
    }
    return {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration", "profiles": [profile]}


def node(draw, number):
    name, gpus = f"n{number:02}", draw.choice((0, 4, 8, 8, 8))
    built = make_node(name).capacity(cpu=draw.choice((8, 16, 32)), memory="64Gi", gpu=gpus, pods=draw.choice((3, 110)))
    built = built.label(HOST, name).label("block", f"b{number // 6}").label("pool", draw.choice("aab"))
    return (built.label("rack", f"r{number * 2 // 5}") if number != 3 else built).obj()


def job(draw, name, keys=("block", "rack", HOST), parent="", priority=0):
    """A gang or a tree, with optional members and nested topology."""
    is_leaf = name.count("-") == 2 or draw.random() < 0.55
    size = draw.choice((1, 2, 3, 5)) if is_leaf else draw.choice((2, 3))
    has_launcher = is_leaf and draw.random() < 0.3
    minimum = size + has_launcher if draw.random() < 0.55 else draw.randint(1, size)
    if is_leaf:
        basic = make_pod_group(name).min_count(1) if parent else make_pod_group(name)  # a gang has no basic child
        group = make_pod_group(name).min_count(minimum) if draw.random() < 0.95 else basic
    else:
        group = make_composite_pod_group(name).min_group_count(minimum)
    if keys and draw.random() < 0.75:
        level = draw.randrange(min(2, len(keys)))
        group, keys = group.topology(keys[level]), keys[level + 1 :]
    group = group.parent(parent) if parent else group.annotation(QUEUE_NAME, draw.choice("ab"))
    yield group.priority(priority).obj()
    if not is_leaf:
        for child in range(size):
            yield from job(draw, f"{name}-{child}", keys, name, priority)
        return
    workers = make_pods(size, name).requests(gpu=draw.choice((1, 2, 4)), cpu=draw.choice((1, 2, 5))).label("job", name)
    rules = (workers.node_selector("pool", "a"), workers.anti_affinity(HOST, {"job": name}), workers.host_port(80))
    workers = draw.choice(rules) if draw.random() < 0.2 else workers
    members = [workers, make_pods(1, f"{name}-launcher").requests(cpu=3)] if has_launcher else [workers]
    duration = f"{draw.choice((4, 9, 60))}s"
    for pods in members:
        yield from pods.in_group(name).priority(priority).annotation("gangsched.dev/duration", duration).obj()


def nominated_to(node_name, pod):
    return evolve(pod, status=evolve(pod.status, nominated_node_name=node_name))


def with_nominations(draw, objects):
    for each in objects:
        is_chosen = isinstance(each, Pod) and draw.random() < 0.3
        yield nominated_to(f"n{draw.randrange(18):02}", each) if is_chosen else each


def history(seed, crowded=False, nominated=False, **options):
    """Every report, while jobs arrive and end and nodes change. Some jobs repeat, so that cached results are used.

    With ``crowded``, a third queue first borrows nearly all the GPUs. With ``nominated``, some pods arrive nominated.
    """
    draw, reports = Random(seed), []
    engine = Engine(finish_by_duration=True, on_warning=lambda _: None, **options)
    engine.on_report.append(lambda report: reports.append(spelled(report)))
    engine.apply(node(draw, number) for number in range(18))
    engine.apply(Queue("a", weight=1), Queue("b", weight=4))
    for number in draw.sample(range(18), 8):
        engine.apply(make_pod(f"old{number}").requests(cpu=draw.randint(1, 6), gpu=2).node(f"n{number:02}").obj())
    if crowded:
        engine.apply(Queue("c"), make_pods(30, "borrower").requests(gpu=4, cpu=1).annotation(QUEUE_NAME, "c").obj())
        engine.run_ready()
    for step in range(10):
        objects = job(Random(f"{seed} {draw.randrange(5)}"), f"job{step}", priority=draw.choice((0, 0, 0, 0, 5)))
        engine.apply(with_nominations(draw, objects) if nominated else objects)
        if draw.random() < 0.1:
            engine.apply(node(draw, draw.randrange(18)))
        engine.run_until(engine.now + draw.choice((0, 0, 1, 3)) * SECOND)
    assert len(reports) >= 5
    return reports


def assert_same_without_best_first(seed, **options):
    found = history(seed, **options)
    with OFF["boards"]():
        assert found == history(seed, **options)
    return found


@pytest.mark.quick(seeds=(0,))
@pytest.mark.parametrize("seed", seeds(8, 100))
def test_any_weights_and_resources(seed):
    draw = Random(f"options {seed}")
    resources = {name: draw.choice((1, 5)) for name in ("cpu", "memory", GPU)[draw.randrange(3) :]}
    scorers = {name: draw.choice((1, 1, 7)) for name in draw.sample((FIT, COUNT), draw.choice((2, 2, 2, 1, 0)))}
    strategy = draw.choice(("LeastAllocated", "MostAllocated"))
    assert_same_without_best_first(seed, config=configuration(resources, scorers, strategy))


@pytest.mark.quick(only=["drf-0"])
@pytest.mark.parametrize("seed", seeds(2, 40))
@pytest.mark.parametrize("policy", ["drf", "proportion", "easy"])
def test_turns_queue_limits_and_backfill(policy, seed):
    assert_same_without_best_first(seed, policy=policy)


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(3))
@pytest.mark.parametrize("policy", ["drf", "proportion"])
def test_reclaim(policy, seed):
    reports = assert_same_without_best_first(seed, crowded=True, policy=policy, plugins=["Reclaim"])
    assert any(isinstance(each, Evict) and each.reclaims_for for report in reports for each in report["decisions"])


@pytest.mark.quick(only=["Emptiest-0"])
@pytest.mark.parametrize("seed", seeds(1, 20))
@pytest.mark.parametrize("plugin", [Emptiest, InvertedFit, *PLUGINS])
def test_users_plugins(plugin, seed):
    assert_same_without_best_first(seed, plugins=[plugin])


@pytest.mark.parametrize("seed", seeds(4, 60))
def test_nominated_pods(seed):
    assert_same_without_best_first(seed, nominated=True, policy=(None, "proportion")[seed % 2])


@pytest.mark.quick(seeds=[0])
@pytest.mark.parametrize("seed", seeds(8, 150))
def test_the_first_pass_of_double_run(seed):
    draw = Random(f"options {seed}")
    options = draw.choice(({}, {}, {"policy": "proportion"}, {"config": configuration({GPU: 1}, {FIT: 7, COUNT: 1})}))
    plugins = draw.sample([*PLUGINS, Emptiest], draw.choice((0, 0, 1)))
    nominated = draw.random() < 0.2
    assert_same_without_best_first(seed, nominated=nominated, plugins=plugins, group_scheduling=DOUBLE_RUN, **options)


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(20))
@pytest.mark.parametrize(
    "options", [{}, dict(group_scheduling=DOUBLE_RUN), dict(nominated=True, plugins=[Pack, Healthy])]
)
def test_the_engine_without_any_accelerator_agrees(options, seed):
    assert history(seed, **options) == history(seed, accelerators=False, **options)


def workers(name, count, group):
    return make_pods(count, name).requests(gpu=4, cpu=1).label("job", group).in_group(group)


def in_rack(name, minimum):
    return make_pod_group(name).min_count(minimum).topology("rack").annotation(QUEUE_NAME, "small")


def replicas(root):
    leaves = [[in_rack(name, 2).parent("job").obj(), *workers(name, 2, name).obj()] for name in "ab"]
    return [root.obj(), *leaves]


JOBS = {
    "a gang": ([in_rack("job", 3).obj(), workers("w", 3, "job").obj()], 3),
    "optional pods": ([in_rack("job", 1).obj(), workers("w", 9, "job").obj()], 4),
    "anti-affinity": ([in_rack("job", 2).obj(), workers("w", 2, "job").anti_affinity(HOST, {"job": "job"}).obj()], 2),
    "racks in a block": (replicas(make_composite_pod_group("job").min_group_count(2).topology("block")), 4),
    "an optional child": (replicas(make_composite_pod_group("job").min_group_count(1).topology("block")), 4),
    "no rack is large enough": ([in_rack("job", 5).obj(), workers("w", 5, "job").obj()], 0),
}


def first_cycle(monkeypatch, objects, **options):
    """Count the simulations in a job's first cycle on 30 racks in 6 blocks, and the pods that it binds."""
    engine, calls = Engine(**options), []
    for at in range(60):
        labelled = (
            make_node(f"n{at:02}").label(HOST, f"n{at}").label("rack", f"r{at // 2}").label("block", f"b{at // 10}")
        )
        engine.apply(labelled.capacity(cpu=8, gpu=8, pods=110).obj())
    engine.apply(*objects)
    simulate, plan = PlacementSearch.simulate, BoardSearch._plan
    monkeypatch.setattr(PlacementSearch, "simulate", lambda *given: calls.append(True) or simulate(*given))
    monkeypatch.setattr(BoardSearch, "_plan", lambda *given: calls.append(found := plan(*given)) or found)
    engine.step()
    return sum(map(bool, calls)), len(engine.bindings)


@pytest.mark.quick(only=["a gang"])
@pytest.mark.parametrize(("objects", "bound"), JOBS.values(), ids=JOBS)
def test_a_new_kind_of_group_is_simulated_in_few_placements(monkeypatch, objects, bound):
    simulations, bindings = first_cycle(monkeypatch, objects)
    assert (bindings, simulations <= 3) == (bound, True)
    with OFF["best first"]():
        assert first_cycle(monkeypatch, objects)[0] >= 30


@pytest.mark.parametrize("name", ["optional pods", "racks in a block", "an optional child"])
@pytest.mark.parametrize("options", [dict(plugins=[Pack]), dict(plugins=[Healthy]), dict(group_scheduling=DOUBLE_RUN)])
def test_stateless_plugins_and_double_run_keep_the_simulations_few(monkeypatch, options, name):
    objects, bound = JOBS[name]
    simulations, bindings = first_cycle(monkeypatch, objects, **options)
    assert (bindings, simulations <= 4) == (bound, True)


def test_a_nomination_keeps_the_simulations_few(monkeypatch):
    first, *others = workers("w", 3, "job").obj()
    assert first_cycle(monkeypatch, [in_rack("job", 3).obj(), nominated_to("n41", first), *others]) == (1, 3)


@pytest.mark.parametrize(("accelerators", "bound"), [(True, 3), (False, 0)])
def test_an_error_in_a_rack_that_cannot_win_goes_unseen(monkeypatch, accelerators, bound):
    assert first_cycle(monkeypatch, JOBS["a gang"][0], plugins=[BrokenNode], accelerators=accelerators)[1] == bound


def test_an_error_in_the_rack_that_would_win_fails_the_group():
    engine = Engine(plugins=[BrokenNode])
    engine.apply(rack("n0", 8, cpu=8, gpu=8), rack("without-gpus", 1, cpu=8))
    engine.apply(in_rack("job", 1).obj(), workers("w", 1, "job").obj())
    assert "broken" in engine.step().root.message


QUOTA_OF_8_GPUS = {
    "apiVersion": "scheduling.x-k8s.io/v1alpha1",
    "kind": "ElasticQuota",
    "metadata": {"name": "quota"},
    "spec": {"min": {GPU: 8, "cpu": 99}, "max": {GPU: 8, "cpu": 99}},
}


@pytest.mark.parametrize(("minimum", "bound"), [(1, 2), (3, 0), (4, 0)])
def test_a_quota_that_stops_a_gang_in_one_rack_rules_out_the_others(monkeypatch, minimum, bound):
    objects = [QUOTA_OF_8_GPUS, in_rack("job", minimum).obj(), workers("w", 4, "job").obj()]
    simulations, bindings = first_cycle(monkeypatch, objects, plugins=["CapacityScheduling"])
    assert (bindings, simulations <= 2) == (bound, True)


def rack(name, nodes, used_cpu=0, **capacity):
    for host in (f"{name}{at}" for at in range(nodes)):
        yield make_node(host).label(HOST, host).label("rack", name).capacity(pods=110, **capacity).obj()
        if used_cpu:
            yield make_pod(f"on-{host}").requests(cpu=used_cpu).node(host).obj()


def racks_of_job(*objects, **options):
    """The rack of each pod that a gang with a minimum of one binds in its first cycle."""
    engine = Engine(**options)
    engine.apply(in_rack("job", 1).obj(), *objects)
    engine.step()
    return "".join(node[0] for pod, node in engine.bindings.items() if "/on-" not in pod)


def test_the_count_of_pods_is_relative_to_what_a_rack_really_holds():
    # By its resources rack x holds 20 pods, but the anti-affinity leaves one. Relative to 20, the fuller b would win.
    pods = make_pods(20, "w").requests(gpu=1, cpu=1).label("job", "j").anti_affinity(HOST, {"job": "j"})
    racks = rack("a", 4, 50, cpu=100, gpu=1), rack("b", 2, 54, cpu=100, gpu=1), rack("x", 1, cpu=9999, gpu=20)
    config = configuration({"cpu": 1}, {FIT: 7, COUNT: 1})
    assert racks_of_job(*racks, pods.in_group("job").obj(), config=config) == "aaaa"


def test_a_resource_that_only_an_unplaced_pod_requests_does_not_lower_a_ceiling():
    launcher = make_pod("launcher").requests(cpu=1).in_group("job")
    worker = make_pod("worker").requests(gpu=1).node_selector("pool", "none").in_group("job")
    racks = rack("a", 1, 60, cpu=100), rack("b", 1, 80, cpu=100, gpu=8)
    config = configuration({"cpu": 1, GPU: 1}, {FIT: 1, COUNT: 1})
    assert racks_of_job(*racks, launcher.obj(), worker.obj(), config=config) == "b"


def test_a_quota_may_admit_more_unlike_pods_in_another_rack():
    large, small = make_pods(1, "large").requests(gpu=8, cpu=1), make_pods(4, "small").requests(gpu=2, cpu=1)
    racks = rack("a", 2, cpu=8, gpu=8), rack("b", 2, cpu=99, gpu=4)
    pods = large.in_group("job").obj(), small.in_group("job").obj()
    assert racks_of_job(*racks, QUOTA_OF_8_GPUS, *pods, plugins=["CapacityScheduling"]) == "bbbb"


def test_a_group_with_a_minimum_of_zero_that_fits_nowhere_still_ends_in_an_error():
    engine = Engine()
    engine.apply(rack("a", 1, cpu=8), rack("b", 1, cpu=8), in_rack("job", 0).obj())
    engine.apply(workers("w", 1, "job").obj())
    assert "no placement holds any pod" in engine.step().root.message
