"""A plugin that declares ``stateless`` is called less, and every decision stays that of the plain algorithm."""

from copy import copy, deepcopy
from datetime import timedelta
from random import Random
from zlib import crc32

import pytest
from attrs import evolve, fields_dict

from gangsched import Engine, Settings, replay_trace
from gangsched_framework.api import GPU, CustomKind, Pod, unresolvable, unschedulable, wait
from gangsched_framework.objects import QUEUE_NAME, PodStatus
from gangsched_framework.testing import make_node, make_pod, make_pod_group, make_pods
from tests.budget import seeds


def draw(*inputs):
    """A number from 0 to 100 that depends on all inputs, and on nothing else."""
    return crc32(repr(inputs).encode()) % 101


def engine_with(*plugins, nodes=4, oracle=False, idle=False):
    engine = Engine(plugins=plugins)
    engine._build(engine.config, Settings(oracle=oracle, idle=idle), engine.registry)
    engine.apply(make_node(f"n{at}").label("rack", f"r{at % 2}").capacity(gpu=8, pods=110).obj() for at in range(nodes))
    return engine


# --- cached answers ---------------------------------------------------------------------------------------------------


class Counted:
    stateless = True

    def __init__(self):
        self.asked = []

    def score(self, state, pod, node):
        assert isinstance(pod, Pod)
        self.asked.append(pod.name)
        return node.free(GPU) - pod.incoming.requested.get(GPU)


def calls_for_five_jobs(plugin):
    engine, template = engine_with(plugin, nodes=20), make_pod("p").requests(gpu=1)
    engine.apply(evolve(template.label("job", f"{at}").obj(), name=f"p{at}", uid=f"u{at}") for at in range(5))
    engine.run()
    return len(plugin.asked)


def test_pods_share_answers_although_they_differ_in_a_field_that_the_plugin_never_reads():
    # The first pod shows what the plugin reads, and the second fills the cache. Then only the changed node is scored.
    assert calls_for_five_jobs(Counted()) == 20 + 20 + 3


class ScoresByHandle:
    """Prefers the node that the job's name, queue or column names."""

    stateless = True

    def __init__(self, args, handle):
        self.handle = handle

    def is_wanted(self, pod, node):
        job = self.handle.job(pod)
        return node.name in (job.name, job.queue, job.columns.get("node"))

    def score(self, state, pod, node):
        return 100 * self.is_wanted(pod, node)


class FiltersByHandle(ScoresByHandle):
    def filter(self, state, pod, node):
        return None if self.is_wanted(pod, node) else unresolvable("the job wants another node")


@pytest.mark.parametrize("plugin", [ScoresByHandle, FiltersByHandle])
def test_lone_pods_share_no_answers_if_the_plugin_reads_their_jobs(plugin):
    engine, names = engine_with(plugin), ["n3", "n2", "n0", "n1"]
    engine.apply(make_pod(name).requests(gpu=1).obj() for name in names)
    engine.run()
    assert engine.bindings == {f"default/{name}": name for name in names}


@pytest.mark.parametrize("annotation", [QUEUE_NAME, "column.gangsched.dev/node"])
def test_a_job_that_is_submitted_again_gets_no_answers_of_its_namesake(annotation):
    engine = engine_with(ScoresByHandle)
    for node in ("n3", "n2", "n0", "n1"):
        group = make_pod_group("job").min_count(1).annotation(annotation, node).obj()
        engine.apply(group, make_pod("p").requests(gpu=1).in_group("job").obj())
        engine.run()
        assert engine.bindings == {"default/p": node}
        engine.finish("job")


def test_a_refused_job_starts_once_it_has_moved_to_another_queue():
    engine, group = engine_with(FiltersByHandle), make_pod_group("job").min_count(1)
    engine.apply(group.annotation(QUEUE_NAME, "none").obj(), make_pod("p").requests(gpu=1).in_group("job").obj())
    engine.run_until("1m")
    engine.apply(group.annotation(QUEUE_NAME, "n2").obj())
    engine.run_until("2m")
    assert engine.bindings == {"default/p": "n2"}


def test_pods_share_answers_although_another_plugin_reads_their_jobs():
    plugin = Counted()
    engine = engine_with(plugin, ScoresByHandle, nodes=20)
    engine.apply(make_pod(f"p{at}").requests(gpu=1).obj() for at in range(5))
    engine.run()
    assert len(plugin.asked) == 20 + 20 + 3


def test_a_budget_that_follows_its_pods_empties_no_cache():
    plugin = Counted()
    engine = engine_with(plugin, nodes=20)
    spec = {"selector": {"matchLabels": {"app": "web"}}, "minAvailable": 1}
    engine.apply({"apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": {"name": "web"}, "spec": spec})
    for at in range(5):
        engine.apply(make_pod(f"p{at}").label("app", "web").requests(gpu=1).obj())
        engine.run()
    assert len(plugin.asked) == 20 + 20 + 3


def test_pods_share_answers_if_their_specs_differ_but_not_in_the_requests():
    plugin = Counted()
    engine = engine_with(plugin, nodes=20)
    engine.apply(make_pod(f"p{at}").image(f"train:{at}").requests(gpu=1).obj() for at in range(5))
    engine.run()
    assert len(plugin.asked) == 20 + 20 + 3


@pytest.mark.parametrize("copied", [lambda pod: pod, copy, deepcopy, lambda pod: evolve(pod, labels={})])
def test_pods_with_other_requests_get_their_own_answers_even_if_the_plugin_copies_them(copied):
    class NodeByGPUs:
        stateless = True

        def filter(self, state, pod, node):
            return None if node.name == f"n{copied(pod).incoming.requested.get(GPU)}" else unresolvable("not here")

    engine, amounts = engine_with(NodeByGPUs), (1, 1, 2, 1, 3)
    engine.apply(make_pod(f"p{at}").requests(gpu=gpus).obj() for at, gpus in enumerate(amounts))
    engine.run()
    assert engine.bindings == {f"default/p{at}": f"n{gpus}" for at, gpus in enumerate(amounts)}


@pytest.mark.parametrize(
    "declared", [{"stateless": 1}, {"stateless": "yes"}, {"stateless": len}, {"locality": "global"}]
)
def test_only_true_counts_and_only_if_the_locality_agrees(declared):
    assert calls_for_five_jobs(type("Other", (Counted,), declared)()) == 5 * 20


OTHER_VALUES = {
    "namespace": "other",
    "spec": make_pod("p").image("other").obj().spec,
    "labels": {"a": "b"},
    "annotations": {"a": "b"},
    "creation_timestamp": -5,
    "generation": 2,
    "priority": -1,
    "preemption_policy": "Never",
    "owner": ("Job", "other"),
    "status": PodStatus(start_time=3),
    "priority_class_name": "other",
    "workload": ("Job", "other"),
}


@pytest.mark.parametrize("name", OTHER_VALUES)
def test_pods_that_differ_in_a_field_that_the_plugin_reads_get_their_own_answers(name):
    class Reads:
        stateless = True

        def filter(self, state, pod, node):
            if (getattr(pod, name) == OTHER_VALUES[name]) != (node.name == "n3"):
                return unresolvable("not here")

    engine, usual = engine_with(Reads), make_pods(6).obj()
    unusual = evolve(usual.pop(), **{name: OTHER_VALUES[name]})
    for pod in (*usual[:4], unusual, usual[4]):
        engine.apply(pod)
        engine.run()

    assert len(engine.bindings) == 6
    assert [key for key, node in engine.bindings.items() if node == "n3"] == [unusual.key]


def test_the_plugin_sees_every_field_of_the_real_pod():
    seen = []

    class Copies:
        stateless = True

        def filter(self, state, pod, node):
            seen.append((evolve(pod), hasattr(pod, "unknown")))

    engine = engine_with(Copies, nodes=1)
    engine.apply(make_pod("p").label("a", "b").obj())
    real = engine.core.pod("default/p")
    engine.run()

    ((copy, has_unknown),) = seen
    assert all(getattr(copy, name) == getattr(real, name) for name in fields_dict(Pod))
    assert not has_unknown


def test_a_filter_that_writes_the_cycle_state_is_called_for_every_pod():
    class Remembers:
        stateless = True

        def filter(self, state, pod, node):
            state.write(f"Remembers/{node.name}", True)

        def reserve(self, state, pod, node_name):
            return None if state.read(f"Remembers/{node_name}") else unresolvable("never filtered")

        def unreserve(self, state, pod, node_name): ...

    engine = engine_with(Remembers)
    engine.apply(make_pods(4).obj())
    engine.run_ready()

    assert len(engine.bindings) == 4


def test_a_filter_may_read_a_field_that_another_plugin_has_copied_into_the_cycle_state():
    class Copies:
        stateless = True

        def pre_filter(self, state, pod, nodes):
            state.write("Copies/wants", pod.labels["wants"])
            return None, None

    class Reads:
        stateless = True

        def filter(self, state, pod, node):
            return None if node.name == state.read("Copies/wants") else unresolvable("not here")

    engine, template = engine_with(Copies, Reads), make_pod("p").obj()
    wanted = ["n0", "n0", "n0", "n3", "n1"]
    engine.apply(
        evolve(template, name=f"p{at}", uid=f"u{at}", labels={"wants": node}) for at, node in enumerate(wanted)
    )
    engine.run_ready()
    assert list(engine.bindings.values()) == wanted


class KeepsWantedNodeAtPreFilter:
    stateless = True

    def pre_filter(self, state, pod, nodes):
        self.wanted = pod.labels["wants"]
        return None, None

    def filter(self, state, pod, node):
        return None if node.name == self.wanted else unresolvable("not here")


class KeepsWantedNodeAtPreScore:
    stateless = True

    def pre_score(self, state, pod, nodes):
        self.wanted = pod.labels["wants"]

    def score(self, state, pod, node):
        return 100 * (node.name == self.wanted)


@pytest.mark.parametrize("plugin", [KeepsWantedNodeAtPreFilter, KeepsWantedNodeAtPreScore])
def test_pods_get_their_own_answers_if_the_plugin_keeps_what_it_prepared_in_an_attribute(plugin):
    engine = engine_with(plugin)
    engine.apply(make_pod(f"p{at}").label("wants", f"n{3 - at}").obj() for at in range(4))
    engine.run()

    assert engine.bindings == {f"default/p{at}": f"n{3 - at}" for at in range(4)}


def test_a_change_of_a_custom_object_drops_the_answers():
    kind = CustomKind("example.com/v1", "Favourite", namespaced=False)

    class Favours:
        stateless = True
        custom_kinds = (kind,)

        def __init__(self, args, handle):
            self.favourites = handle.lister(kind)

        def score(self, state, pod, node):
            return 100 if self.favourites.get(node.name) else 0

    engine, pods = engine_with(Favours), make_pods(3).obj()
    engine.apply(pods[:2])
    engine.run()
    engine.apply({"apiVersion": "example.com/v1", "kind": "Favourite", "metadata": {"name": "n3"}}, pods[2])
    engine.run()

    assert engine.bindings[pods[2].key] == "n3"


def test_a_change_of_a_running_pods_status_drops_the_answer_for_its_node():
    class JoinsRunningPods:
        stateless = True

        def score(self, state, pod, node):
            return 100 * any(other.status.phase == "Running" for other in node.pods.values())

    engine, pods, placed = engine_with(JoinsRunningPods), make_pods(3).obj(), make_pod("placed").node("n3")
    engine.apply(placed.obj(), pods[:2])
    engine.run()
    engine.apply(evolve(engine.core.pod("default/placed"), status=PodStatus("Running")), pods[2])
    engine.run()

    assert engine.bindings[pods[2].key] == "n3"


@pytest.mark.parametrize(
    "declared",
    [
        {"stateless": True},
        {"stateless": True, "locality": "node"},
        {"locality": "node", "sign_pod": lambda self, pod: pod.labels["wants"]},
    ],
)
def test_preemptors_that_differ_only_in_a_label_get_their_own_dry_runs(declared):
    def only_its_node(self, state, pod, node):
        return None if node.name == pod.labels["wants"] else unschedulable("not here")

    engine = engine_with(type("Wants", (), {"filter": only_its_node, **declared}))
    engine.apply(make_pod(f"low-{at}").requests(gpu=8).node(f"n{at}").obj() for at in range(4))
    for pod, node in zip(make_pods(3, "high").requests(gpu=8).priority(9).obj(), ("n0", "n2", "n3"), strict=True):
        engine.apply(evolve(pod, labels={"wants": node}))
        engine.run()

        assert engine.bindings.get(pod.key) == node


# --- replays ----------------------------------------------------------------------------------------------------------


class Packs:
    stateless = True

    def score(self, state, pod, node):
        return 100 // (1 + max(node.free(GPU) - pod.incoming.requested.get(GPU), 0))


class ScoresByEverything:
    stateless = True

    def score(self, state, pod, node):
        return draw(pod.group_name, pod.priority, pod.creation_timestamp, node.name, node.pod_count)


class Normalizes(Packs):
    def normalize_score(self, state, pod, nodes, scores):
        scores[:] = [100 * (score == min(scores)) for score in scores]


class FiltersByNode:
    stateless = True

    def filter(self, state, pod, node):
        if draw(node.name, pod.incoming.requested.get(GPU)) < 20:
            return unresolvable("not here")


class FiltersByJob:
    stateless = True

    def filter(self, state, pod, node):
        if draw(node.name, pod.group_name) < 20:
            return unschedulable("not here")


class FiltersByStatus:
    stateless = True

    def filter(self, state, pod, node):
        if draw(node.name, [each.message for each in pod.status.conditions]) < 30:
            return unschedulable("not here")


class ScoresByStatus:
    stateless = True

    def score(self, state, pod, node):
        return draw(node.name, [each.message for each in pod.status.conditions])


class FiltersByPods(Packs):
    def filter(self, state, pod, node):
        if node.requested(GPU) == 3:
            return unschedulable("busy")


class ReadsPreparedState:
    stateless = True

    def pre_filter(self, state, pod, nodes):
        state.write("job", pod.group_name)
        return None, None

    def filter(self, state, pod, node):
        if draw(node.name, state.read("job")) < 20:
            return unschedulable("not here")


class PreFiltersByTime(Packs):
    """The declaration does not cover PreFilter."""

    def __init__(self, args, handle):
        self.clock = handle.clock

    def pre_filter(self, state, pod, nodes):
        return None, unschedulable("not now") if self.clock.time // 10**9 % 60 < 25 else None


class ScoresAfterPreScore:
    stateless = True

    def pre_score(self, state, pod, nodes):
        state.write("job", pod.group_name)

    def score(self, state, pod, node):
        return draw(state.read("job"), node.name)


class WaitsAtPermit(Packs):
    def __init__(self, args, handle):
        self.clock = handle.clock

    def permit(self, state, pod, node_name):
        return wait(timedelta(seconds=7)) if self.clock.time // 10**9 % 60 < 15 else None


def jobs(seed, count=12):
    """An overloaded cluster. Every third seed has priorities, and so preemption and nominated pods."""
    pick, time, rows = Random(seed).choice, 0, []
    for _ in range(count):
        time += pick((0, 0, 1, 7, 20))
        row = {"submit": time, "duration": pick((15, 40, 90)), "gpus": pick((1, 3, 4, 8, 8, 12, 16, 24, 24))}
        priority = pick((0, 0, 5)) if seed % 3 == 0 else 0
        rows.append(row | {"priority": priority, "minimum": pick((1, None, None, None))})
    return rows


def play(rows, plugins, settings, nodes=5, **options):
    """The decisions and cycles of a replay, and how many cycles really ran."""
    reports = []

    def prepare(engine):
        engine._build(engine.config, settings, engine.registry)
        engine.core.skip_below_minimum()
        engine.on_report.append(reports.append)

    summary = replay_trace(
        rows, f"{nodes}x8gpu", plugins=plugins, quiet=True, until="20m", on_start=prepare, **options
    ).summary
    return (summary["decisions_hash"], summary["cycles"]), len(reports)


@pytest.mark.quick(only=["ScoresByStatus-0", "PreFiltersByTime-0"])
@pytest.mark.parametrize("seed", seeds(1, 12))
@pytest.mark.parametrize(
    "plugins",
    [
        [Packs],
        [ScoresByEverything],
        [Normalizes],
        [FiltersByNode, Packs],
        [FiltersByJob, ScoresByEverything],
        [FiltersByStatus],
        [ScoresByStatus],
        [FiltersByPods],
        [ReadsPreparedState],
        [PreFiltersByTime],
        [ScoresAfterPreScore],
        [WaitsAtPermit],
    ],
    ids=lambda plugins: "+".join(each.__name__ for each in plugins),
)
def test_a_replay_decides_as_the_plain_algorithm(plugins, seed):
    no_groups = dict.fromkeys(("GenericWorkload", "TopologyAwareWorkloadScheduling", "CompositePodGroup"), False)
    rows, options = jobs(seed), {"feature_gates": no_groups} if seed % 4 == 3 else {}

    found, _ = play(rows, plugins, Settings(idle=True), **options)
    expected, _ = play(rows, plugins, Settings(oracle=True), **options)

    assert found == expected


@pytest.mark.quick(only=["Normalizes"])
@pytest.mark.parametrize("plugin", [Packs, Normalizes])
def test_a_score_costs_no_retry_of_a_gang_that_partly_fits(plugin):
    """Small jobs change the cluster while the gang waits. Its skipped retries must not depend on that."""
    rows = [{"submit": 0, "duration": 500, "gpus": 1}, {"submit": 1, "duration": 10, "gpus": 160}]
    rows += [{"submit": 100 * at, "duration": 50, "gpus": 8} for at in range(1, 5)]
    undeclared = type("Undeclared", (plugin,), {"stateless": False})

    def cycles_run(*plugins):
        return play(rows, plugins, Settings(idle=True), nodes=20)[1]

    assert cycles_run(plugin) == cycles_run() < cycles_run(undeclared) / 2


@pytest.mark.parametrize(("first_gpus", "second_needs"), [(4, ""), (8, "n0")], ids=["mixed sizes", "a Filter"])
def test_a_gang_gets_no_failure_of_an_equal_gang_if_the_scores_decide_the_fit(first_gpus, second_needs):
    """The second pod fits only on n0, so a gang fits only if its first pod prefers n1."""

    class Prefers:
        stateless = True

        def score(self, state, pod, node):
            return 100 * (pod.annotations["prefers"] == node.name)

    class Needs:
        stateless = True

        def filter(self, state, pod, node):
            return None if pod.labels["needs"] in ("", node.name) else unresolvable("not here")

    engine = engine_with(Prefers, *([Needs] if second_needs else []), nodes=2)
    engine.apply(make_pod("running").requests(gpu=8 - first_gpus).node("n1").obj())
    for name, preferred in (("a", "n0"), ("b", "n0"), ("c", "n1")):
        first, second = (make_pod(f"{name}-{at}").in_group(name).annotation("prefers", preferred) for at in range(2))
        first, second = (
            first.requests(gpu=first_gpus).label("needs", ""),
            second.requests(gpu=8).label("needs", second_needs),
        )
        engine.apply(make_pod_group(name).min_count(2).obj(), first.obj(), second.obj())
    engine.run_ready()

    assert (engine.bindings.get("default/c-0"), engine.bindings.get("default/c-1")) == ("n1", "n0")


@pytest.mark.parametrize("seed", seeds(1, 40))
def test_gangs_whose_fit_depends_on_the_scores_fail_as_in_the_plain_algorithm(seed):
    """Pods of mixed sizes, pods that a Filter tells apart, and gangs that must stay in a rack."""

    class FiltersByLabel:
        stateless = True

        def filter(self, state, pod, node):
            if draw(node.name, pod.labels) < 40:
                return unresolvable("not here")

    def story(**settings):
        pick, log = Random(seed).choice, []
        engine = engine_with(ScoresByEverything, *[FiltersByLabel][: seed % 2], **settings)
        for number in range(10):
            name = f"g{number}"
            group = make_pod_group(name).min_count(4)
            sizes = pick(((8, 8, 8, 8), (4, 4, 8, 8), (4, 4, 4, 4)))
            pods = [make_pod(f"{name}-{at}").in_group(name).requests(gpu=size) for at, size in enumerate(sizes)]
            pods = [pod.label("role", pick("ab")).obj() for pod in pods]
            engine.apply(evolve(group.obj(), topology_key=pick(("", "", "rack"))), pods)
            engine.run_until(engine.now + 30 * 10**9)
            log.append(dict(engine.bindings))
            engine.delete([engine.core.pod(key) for key in engine.bindings if pick((True, False))])
        return log

    assert story(idle=True) == story(oracle=True)


def test_equal_requests_share_no_failure_if_normalize_score_may_read_more_of_the_pod():
    class Speed:
        stateless = True

        def score(self, state, pod, node):
            return int(node.labels["speed"]) * pod.incoming.requested.get("nvidia.com/gpu")

        def normalize_score(self, state, pod, nodes, scores):
            if pod.labels["tier"] == "cheap":  # such a pod prefers slow nodes
                scores[:] = [100 - score for score in scores]

    engine = Engine(plugins=[Speed])
    engine.apply(make_node("fast").label("speed", "9").capacity(gpu=8, pods=9).obj())
    engine.apply(make_node("slow").label("speed", "1").capacity(gpu=4, pods=9).obj())
    for tier in ("gold", "cheap"):  # the small pod of gold takes the only node that fits the large one
        pods = [make_pod(f"{tier}-{gpus}").requests(gpu=gpus).label("tier", tier).in_group(tier) for gpus in (4, 8)]
        engine.apply(make_pod_group(tier).min_count(2).obj(), [pod.obj() for pod in pods])
        engine.run()
    assert engine.bindings == {"default/cheap-4": "slow", "default/cheap-8": "fast"}
