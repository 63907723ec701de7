"""A share decides only whether a job may begin. One that has a nomination, or lacks its minimum on nodes, goes on."""

from random import Random

import pytest
from attrs import evolve

from gangsched import Engine, replay_trace
from gangsched_framework.durations import DURATION
from gangsched_framework.testing import make_pod
from gangsched_plugins.queue_sort.queue_drf import QueueDRF
from tests.plugins.queue_sort.elastic import by_job, composite, gang, node, play, queue, victims
from tests.plugins.reclaim.borrowers import RETRIES

EACH_RETRY = pytest.mark.parametrize("retry", RETRIES)
RIVAL = gang("rival", "b", 99, 99)
"""It never fits, and leaves queue a half of the cluster."""


def settle(engine):
    """Let every backoff end."""
    engine.run_until(engine.now + 30 * 10**9)


def successor_of(pod):
    return make_pod(f"{pod.name}x").requests(gpu=1).priority(pod.priority).in_group(pod.group_name).obj()


def replace_pod(engine, pod):
    """Delete a pod of one GPU, and submit another in its place."""
    engine.delete(f"pod/{pod.name}")
    engine.apply(successor_of(pod))


def timed(objects, duration="1000s"):
    group, *pods = objects
    return [evolve(group, annotations={**group.annotations, DURATION: duration}), *pods]


def above_its_share(objects, **options):
    """Start a job of queue a on 8 GPUs, and then halve that queue's share."""
    engine, _ = play([node("n", 8), queue("a"), queue("b"), *objects], RIVAL, policy="proportion", **options)
    return engine


# --- a gang that holds nodes ------------------------------------------------------------------------------------------


WAYS = [{"retry": retry, "plugins": each} for retry in RETRIES for each in ([], ["DefaultPreemption"], ["Reclaim"])]


@pytest.mark.quick(only=["{'retry': 'on-release', 'plugins': []}"])
@pytest.mark.parametrize("options", [*WAYS, {"plugins": ["EasyBackfill"]}, {"accelerators": False}], ids=str)
def test_a_gang_above_its_share_gets_back_a_lost_pod(options):
    objects = gang("j", "a", 6, 6)
    engine = above_its_share(objects, **options)
    replace_pod(engine, objects[-1])
    settle(engine)
    assert by_job(engine.bindings) == {"j": 6}


def start_terminating(engine, pod):
    engine.apply(evolve(engine.cluster.pods[pod.key], deletion_timestamp=engine.now))


@EACH_RETRY
def test_a_gang_gets_back_a_pod_that_was_slow_to_terminate(retry):
    objects = gang("j", "a", 8, 8)
    engine = above_its_share(objects, retry=retry)
    start_terminating(engine, objects[-1])
    engine.apply(successor_of(objects[-1]))
    settle(engine)
    engine.delete("pod/j-7")
    settle(engine)
    assert by_job(engine.bindings) == {"j": 8}


@pytest.mark.quick(only=["{'retry': 'on-release', 'plugins': []}"])
@pytest.mark.parametrize("options", [*WAYS, {"plugins": ["EasyBackfill"]}, {"accelerators": False}], ids=str)
def test_a_gang_need_not_wait_for_the_end_of_the_pods_that_it_replaces(options):
    """On a silent node, they would never end."""
    objects = gang("j", "a", 6, 6)
    engine = above_its_share(objects, **options)
    for pod in objects[-2:]:
        start_terminating(engine, pod)
        engine.apply(successor_of(pod))
    settle(engine)
    assert {"default/j-4x", "default/j-5x"} <= engine.bindings.keys()


@EACH_RETRY
def test_a_waiting_optional_pod_takes_the_place_of_a_terminating_one_and_no_other_follows(retry):
    objects = gang("j", "a", 6, 6)
    engine = above_its_share(objects, retry=retry)
    engine.apply([successor_of(pod) for pod in objects[-2:]])
    settle(engine)
    assert by_job(engine.bindings) == {"j": 6}
    start_terminating(engine, objects[-1])
    settle(engine)
    assert by_job(engine.bindings) == {"j": 7}


@EACH_RETRY
def test_an_elastic_gang_gets_back_only_its_minimum(retry):
    objects = gang("j", "a", 7, 6)
    engine = above_its_share(objects, retry=retry)
    for pod in objects[-3:]:
        replace_pod(engine, pod)
    settle(engine)
    assert by_job(engine.bindings) == {"j": 6}


@EACH_RETRY
def test_a_tree_completes_the_child_that_holds_nodes_and_begins_no_other(retry):
    """The child tree-a comes first in the cycle, and would also give the tree its minimum."""
    second = gang("tree-b", "a", 3, 3)
    engine = above_its_share([*composite("tree", "a", 2), *second, *gang("tree-c", "a", 3, 3)], retry=retry)
    engine.apply(gang("tree-a", "a", 2, 2))
    replace_pod(engine, second[-1])
    settle(engine)
    assert by_job(engine.bindings, depth=2) == {"tree-b": 3, "tree-c": 3}


@EACH_RETRY
@pytest.mark.parametrize("plugins", [[], ["DefaultPreemption"]], ids=str)
@pytest.mark.parametrize(
    "refusing", [queue("a", capability=5), evolve(queue("a"), state="Closed")], ids=["5", "Closed"]
)
def test_a_capability_or_a_closed_queue_refuses_a_lost_pod_until_it_is_lifted(refusing, plugins, retry):
    objects = gang("j", "a", 6, 6, priority=10)
    engine = above_its_share([*objects, *gang("low", "b", 1, 1)], retry=retry, plugins=plugins)
    engine.apply(refusing)
    replace_pod(engine, objects[-1])
    settle(engine)
    assert by_job(engine.bindings)["j"] == 5
    engine.apply(queue("a", capability=6))
    settle(engine)
    assert by_job(engine.bindings)["j"] == 6


@EACH_RETRY
def test_a_users_limit_refuses_a_lost_pod(retry):
    class AtMostFive(QueueDRF):
        name = "AtMostFive"

        def refuses(self, tenant, request):
            return "enough" if tenant.allocated and max(tenant.allocated) >= 5000 else ""

    objects = gang("j", "a", 6, 6)
    engine, _ = play([node("n", 8), queue("a"), *objects], policy="drf", plugins=[AtMostFive], retry=retry)
    replace_pod(engine, objects[-1])
    settle(engine)
    assert by_job(engine.bindings) == {"j": 5}


@pytest.mark.parametrize("accelerators", [True, False])
@pytest.mark.parametrize("backfill", ["EasyBackfill", "ConservativeBackfill", "NoBackfill"])
def test_backfill_keeps_no_lost_pod_behind_a_job_that_waits_for_the_gangs_end(backfill, accelerators):
    """The rival goes first and needs all nodes. The gang's 1,000 s end by 1,100 s, even if it starts anew."""
    objects = timed(gang("j", "a", 6, 6))
    cluster = [*(node(f"n{at}", 1) for at in range(7)), queue("a"), queue("b"), *objects]
    options = {"policy": "drf", "plugins": [backfill], "accelerators": accelerators}
    engine = Engine(finish_by_duration=True, **options)
    engine.apply(cluster)
    engine.run_until("10s")
    engine.apply(timed(gang("rival", "b", 7, 7)))
    engine.run_until("100s")
    replace_pod(engine, objects[-1])
    settle(engine)
    assert by_job(engine.bindings) == {"j": 6}
    engine.run_until("1500s")
    assert by_job(engine.bindings) == {"rival": 7}


@pytest.mark.parametrize("accelerators", [True, False])
@pytest.mark.parametrize("backfill", ["EasyBackfill", "ConservativeBackfill"])
def test_the_optional_pods_of_a_gang_that_lost_a_node_pass_no_reservation(backfill, accelerators):
    """The gang needs 2 nodes. Of the 11 that are left, the rival can spare 3, and gets its 8 when "later" ends."""
    objects = timed(gang("j", "a", 8, 2), "5000s")
    others = [*timed(gang("old", "c", 4, 4)), *timed(gang("brief", "c", 4, 4), "100s")]
    engine = Engine(finish_by_duration=True, policy="drf", plugins=[backfill], accelerators=accelerators)
    engine.apply([*(node(f"n{at}", 1) for at in range(12)), *map(queue, "abc")])
    engine.apply([*others, *timed(gang("later", "c", 2, 2), "1200s")])
    engine.run_until("1s")
    engine.apply(objects)
    engine.run_until("5s")
    engine.apply(timed(gang("rival", "b", 8, 8)))
    engine.run_until("200s")
    engine.delete(f"node/{engine.bindings[objects[1].key]}")
    engine.run_until("500s")
    assert 2 <= by_job(engine.bindings)["j"] <= 3
    engine.run_until("1200s")
    assert by_job(engine.bindings)["rival"] == 8


@pytest.mark.quick(only=["EasyBackfill"])
@pytest.mark.parametrize("backfill", ["EasyBackfill", "ConservativeBackfill", "NoBackfill"])
def test_backfill_reserves_nothing_for_a_lost_pod_that_a_capability_refuses(backfill):
    """Queue a holds less, so its gang goes first. The last job needs all 3 free GPUs."""
    objects = gang("j", "a", 2, 2)
    cluster = [node("n", 8), queue("a"), queue("b"), *objects, *gang("old", "b", 4, 4)]
    engine, _ = play(cluster, [queue("a", capability=1)], policy="drf", plugins=[backfill])
    replace_pod(engine, objects[-1])
    engine.apply(gang("last", "b", 3, 3))
    settle(engine)
    assert by_job(engine.bindings) == {"j": 1, "old": 4, "last": 3}


def test_a_gang_above_its_share_evicts_nobody_for_a_lost_pod():
    objects = gang("j", "a", 6, 6, priority=1000)
    engine = above_its_share(objects, plugins=["DefaultPreemption"])
    replace_pod(engine, objects[-1])
    engine.apply(make_pod("low").requests(gpu=3).in_queue("b").node("n").obj())
    assert victims(engine.run()) == {}
    assert by_job(engine.bindings)["j"] == 5


@pytest.mark.quick(only=["0-on-release"])
@EACH_RETRY
@pytest.mark.parametrize("seed", range(12))
def test_at_rest_no_share_keeps_free_gpus_from_a_gang_that_has_begun(seed, retry):
    """Gangs of one-GPU pods come, and lose pods, on one node. So a gang fits if enough GPUs are free."""
    draw, total = Random(seed), 16
    engine = Engine(policy="proportion", retry=retry, on_warning=lambda _: None)
    engine.apply(node("n", total), [queue(name, weight=draw.randint(1, 3)) for name in "abc"])
    minimums = {}
    for number in range(6):
        name, minimum = f"j{number}", draw.randint(3, 10)
        minimums[name] = minimum
        engine.apply(gang(name, draw.choice("abc"), minimum + draw.randrange(2), minimum))
        settle(engine)
        for key in draw.sample(sorted(engine.bindings), 2):
            replace_pod(engine, engine.cluster.pods[key])
        settle(engine)
        free = total - len(engine.bindings)
        lacking = [minimums[name] - bound for name, bound in by_job(engine.bindings).items()]
        assert not [pods for pods in lacking if 0 < pods <= free]


# --- a job that has a nomination --------------------------------------------------------------------------------------


def with_slow_victims(*running, **options):
    """Return an engine whose victims stay until they are deleted, and the list of those victims."""
    engine, _ = play(*running, plugins=["DefaultPreemption"], **options)
    evicted = []

    def terminate(evict):
        evicted.append(evict.pod)
        engine.apply(evolve(engine.cluster.pods[evict.pod], deletion_timestamp=engine.now))

    engine.host.evict = terminate
    return engine, evicted


def urgent_jobs(kind, count, team="a"):
    if kind == "pod":
        return [make_pod(f"u{at}").requests(gpu=8).priority(100).in_queue(team).obj() for at in range(count)]
    return [each for at in range(count) for each in gang(f"u{at}", team, 1, 1, priority=100, gpu=8)]


def full_cluster(*queues):
    """Queue b holds all four nodes, and asks for more."""
    low = [each for at in range(6) for each in gang(f"low{at}", "b", 1, 1, gpu=8)]
    return [*(node(f"n{at}", 8) for at in range(4)), *queues, queue("b"), *low]


def nominated(engine):
    pods = engine.cluster.pods.values()
    return [pod.name for pod in pods if pod.status.nominated_node_name and not pod.node_name]


def let_go(engine, evicted):
    for key in evicted:
        engine.delete(f"pod/{key}")
    settle(engine)


def started(engine):
    return sum(name.startswith("u") for name in by_job(engine.bindings))


@pytest.mark.quick(only=["pod-on-release"])
@EACH_RETRY
@pytest.mark.parametrize("kind", ["pod", "gang"])
def test_equal_urgent_jobs_evict_only_for_their_queues_share(kind, retry):
    engine, evicted = with_slow_victims(full_cluster(queue("a")), policy="proportion", retry=retry)
    engine.apply(urgent_jobs(kind, 4))
    settle(engine)
    assert len(evicted) == 2
    let_go(engine, evicted)
    assert started(engine) == 2


@pytest.mark.quick(only=["pod-on-release"])
@EACH_RETRY
@pytest.mark.parametrize("kind", ["pod", "gang"])
def test_a_nominee_starts_although_its_share_has_shrunk(kind, retry):
    engine, evicted = with_slow_victims(full_cluster(queue("a")), policy="proportion", retry=retry)
    engine.apply(urgent_jobs(kind, 2))
    settle(engine)
    engine.apply(queue("b", weight=9))
    let_go(engine, evicted)
    assert (len(evicted), started(engine)) == (2, 2)


@EACH_RETRY
@pytest.mark.parametrize("kind", ["pod", "gang"])
@pytest.mark.parametrize("policy", ["drf", "proportion"])
@pytest.mark.parametrize(("capability", "starts"), [(4, 0), (8, 1)], ids=["refuses each", "refuses both together"])
def test_a_nominee_that_a_capability_refuses_gives_up_its_node(capability, starts, policy, kind, retry):
    engine, evicted = with_slow_victims(full_cluster(queue("a")), policy=policy, retry=retry)
    engine.apply(urgent_jobs(kind, 2))
    settle(engine)
    assert len(nominated(engine)) == 2
    engine.apply(queue("a", capability=capability))
    let_go(engine, evicted)
    assert (nominated(engine), started(engine), len(engine.bindings)) == ([], starts, 4)


@pytest.mark.quick(only=["fifo-NoBackfill"])
@pytest.mark.parametrize("backfill", ["EasyBackfill", "NoBackfill"])
@pytest.mark.parametrize("policy", ["drf", "fifo"])
def test_backfill_keeps_no_nominee_behind_a_job_that_waits_for_the_nominees_node(policy, backfill):
    """The victim returns as the first job, since it is older and its queue holds less."""
    jobs = [
        {"name": "long", "queue": "a", "submit": 0, "priority": 9, "gpus": 8, "pods": 1, "duration": 5000},
        {"name": "low", "queue": "b", "submit": 0, "priority": 0, "gpus": 16, "pods": 2, "duration": 1000},
        {"name": "urgent", "queue": "a", "submit": 10, "priority": 9, "gpus": 16, "pods": 2, "duration": 8000},
    ]
    plugins = [backfill, "DefaultPreemption"]
    replay = replay_trace(jobs, "3x8gpu", policy=policy, plugins=plugins, grace="30s", quiet=True)
    assert {job["name"]: job["finished"] for job in replay.whole_jobs} == {"long": 5000, "urgent": 8040, "low": 9040}


@pytest.mark.parametrize("policy", ["drf", "proportion"])
def test_the_pods_of_a_failed_child_are_not_nominated_beyond_the_limit(policy):
    cluster = [node("n", 8), queue("a", capability=4), *gang("low", "a", 4, 4)]
    engine, _ = play(cluster, policy=policy, plugins=["DefaultPreemption"])
    engine.apply(
        composite("urgent", "a", 1, priority=5),
        composite("urgent-large", "a", 2, priority=5),
        gang("urgent-large-first", "a", 4, 4, priority=5),
        gang("urgent-large-last", "a", 1, 1, priority=5),
        gang("urgent-small", "a", 4, 4, priority=5),
    )
    engine.step()
    nominated = [key for key, pod in engine.cluster.pods.items() if pod.status.nominated_node_name]
    assert by_job(nominated, depth=2) == {"urgent-small": 4}
