"""CapacityScheduling and its ElasticQuota. The rows in bytes of memory restate those of upstream's tables."""

from random import Random

import pytest

from gangsched import Engine, InputError
from gangsched_framework.state.namespace_requests import NamespaceRequests
from gangsched_framework.testing import make_composite_pod_group, make_pod_group
from gangsched_plugins.capacity_scheduling import CapacityScheduling
from tests.plugins.ported import (
    CAPACITY,
    GPU,
    HELM,
    bound,
    config,
    engine_of,
    evicted,
    gang,
    named,
    node,
    play,
    pod,
    quota,
    waiter,
)

both_points = pytest.mark.parametrize("size", [1, 2], ids=["pod", "gang"])
both_shapes = pytest.mark.parametrize("shape", [CAPACITY, HELM], ids=["manifest", "helm"])
OVER_MAX, OVER_MIN = "ElasticQuota a is more than Max", "total ElasticQuota used is more than min"


def memory(amount):
    return {"memory": amount}


def refusal(engine, name):
    condition = engine.core.pod(name).condition("PodScheduled")
    return "" if engine.core.pod(name).node_name else condition.message


# --- the limits -----------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("quotas", "used", "asks", "reason"),
    [
        ({"a": (memory(1000), memory(2000))}, {"a": 300}, memory(500), ""),
        ({"a": (memory(1000), memory(2000))}, {"a": 300}, memory(1800), OVER_MAX),
        (dict.fromkeys("ab", (memory(1000), memory(2000))), {"a": 200, "b": 1800}, memory(500), OVER_MIN),
        ({}, {}, memory(500), ""),
        ({"b": (memory(1), memory(1))}, {"b": 5}, memory(500), ""),  # a namespace without a quota has no limit
        ({"a": (memory(500), None)}, {"c": 900}, memory(500), ""),  # and its pods do not count
        ({"a": (None, None)}, {}, memory(1), OVER_MIN),  # a missing min is 0
        ({"a": (None, None), "b": (4, None)}, {}, {GPU: 4}, ""),  # a missing max is no limit
        ({"a": ({GPU: 4, "cpu": 4}, 4)}, {}, {GPU: 1, "cpu": 1}, OVER_MAX),  # cpu that max does not list is 0
        ({"a": (4, {"cpu": 1})}, {}, {GPU: 4}, ""),  # but an extended resource is unlimited
        ({"a": ({"cpu": 4}, None)}, {}, {GPU: 1}, OVER_MIN),  # what min does not list is 0
        ({"a": (4, 4)}, {}, {GPU: 4}, ""),
    ],
)
def test_the_limits(quotas, used, asks, reason):
    cluster = [node("n", memory=10_000), *(quota(name, *limits) for name, limits in quotas.items())]
    cluster += [pod(f"{name}/old", on="n", requests=memory(amount)) for name, amount in used.items()]
    message = refusal(engine_of(CAPACITY, cluster, pod("a/p", requests=asks, preemptionPolicy="Never")), "a/p")
    assert (f"Pod a/p is rejected in PreFilter because {reason}" in message) if reason else not message


@both_shapes
@pytest.mark.parametrize(("size", "starts"), [(2, True), (3, False)])
def test_a_gang_counts_as_a_whole(shape, size, starts):
    engine = engine_of(shape, [node("n"), quota("a", 8, 4)], gang("a/g", size, 2))
    assert len(bound(engine)) == size * starts


def test_a_pod_on_a_node_that_is_not_listed_counts():
    engine = engine_of(CAPACITY, [node("n"), quota("a", 8, 4), pod("a/old", 4, on="gone")], pod("a/p", 1))
    assert OVER_MAX in refusal(engine, "a/p")


@pytest.mark.parametrize(
    ("nominee", "priority", "held", "reason"),
    [("a", 5, 0, OVER_MAX), ("a", 4, 0, ""), ("b", 0, 2, OVER_MIN), ("b", 0, 3, ""), ("c", 9, 0, "")],
)
def test_nominated_pods_count_if_they_are_as_important_or_within_their_min(nominee, priority, held, reason):
    waits = pod(f"{nominee}/nominee", 4, priority=priority, nodeSelector={"no": "node"}, schedulingGates=named("g"))
    cluster = [node("n", 64), quota("a", 5, 4), quota("b", 2), pod("b/old", held, on="n")]
    engine = engine_of(CAPACITY, [*cluster, waits | {"status": {"nominatedNodeName": "n"}}])
    play(engine, pod("a/p", 3, priority=5, preemptionPolicy="Never"))
    assert (reason in refusal(engine, "a/p"), bool(bound(engine))) == (True, not reason)


@both_points
@pytest.mark.parametrize("policy", ["kube", "fifo"])
@pytest.mark.parametrize("event", ["a pod ends", "the quota grows", "the quota goes"])
def test_events_retry_a_refused_job(size, policy, event):
    engine = engine_of(CAPACITY, [node("n"), quota("a", 8, 4), pod("a/old", 4)], waiter("a/w", size, 4), policy=policy)
    assert bound(engine, "w") == []
    if event == "the quota grows":
        engine.apply(quota("a", 8, 8))
    else:
        engine.delete(engine.core.pod("a/old") if event == "a pod ends" else quota("a"))
    play(engine, [])
    assert len(bound(engine, "w")) == size


def test_a_bad_quantity_is_an_error_with_its_field():
    with pytest.raises(InputError, match=r"spec\.max\.cpu"):
        engine_of(CAPACITY, quota("a", None, {"cpu": "lots"}))


@pytest.mark.parametrize(
    ("spec", "words"), [({"maximum": {"cpu": 1}}, "unknown field 'maximum'"), ({"max": [1]}, "found a list")]
)
def test_a_limit_that_cannot_be_read_is_an_error(spec, words):
    with pytest.raises(InputError, match=words):
        engine_of(CAPACITY, quota("a") | {"spec": spec})


@pytest.mark.filterwarnings("error")
def test_a_users_copy_of_the_plugin_is_forked_without_a_warning():
    own = type("Own", (CapacityScheduling,), {"name": "Own"})
    fork = engine_of(None, [node("n"), quota("a", 8, 4), pod("a/w0", 4)], plugins=[own]).fork()
    play(fork, pod("a/w1", 4))
    assert bound(fork) == ["w0"]


# --- the victims ----------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("mins", "priority_of_b1", "victim"),
    [((50, 200), 100, "a1"), ((150, 50), 1000, "b2"), ((), 100, "b2")],
    ids=["in its namespace", "from a borrower", "without quotas"],
)
def test_upstreams_victims(mins, priority_of_b1, victim):
    cluster = [
        node("n", memory=150),
        *(quota(ns, memory(low), memory(200)) for ns, low in zip("ab", mins, strict=False)),
    ]
    for name, priority in (("a/a1", 100), ("b/b1", priority_of_b1), ("b/b2", 100)):
        cluster.append(pod(name, on="n", requests=memory(50), priority=priority))
    assert evicted(engine_of(CAPACITY, cluster, pod("a/p", requests=memory(50), priority=1000))) == [victim]


def borrowed(gpus=8, priority=0):
    """Namespace a holds all 8 GPUs that the quotas guarantee, of which 4 are its own."""
    pods = [pod(f"a/a{index}", 2, on="n", priority=priority + index) for index in range(4)]
    return [node("n", gpus), quota("a", 4, 8), quota("b", 4, 8), *pods]


@both_points
@both_shapes
@pytest.mark.parametrize("gpus", [8, 64], ids=["a full node", "a node with free capacity"])
@pytest.mark.parametrize(("asks", "victims"), [(2, ["a0"]), (4, ["a0", "a1"]), (6, [])])
def test_a_job_within_its_min_takes_back_what_it_needs_from_any_priority(size, shape, gpus, asks, victims):
    engine = engine_of(shape, borrowed(gpus, priority=50), waiter("b/w", size, asks))
    assert (evicted(engine), len(bound(engine, "w"))) == (victims, size * bool(victims))


@both_points
def test_a_borrower_loses_pods_only_while_it_is_above_its_min(size):
    cluster = [node("n"), quota("a", 6), quota("b", 4), *(pod(f"a/a{index}", 2, on="n") for index in range(4))]
    assert evicted(engine_of(CAPACITY, cluster, waiter("b/w", size, 4, priority=9))) == []


@both_points
def test_a_job_at_its_max_evicts_lower_priorities_of_its_own_namespace_only(size):
    held = [pod("a/low", 2, on="n", priority=1), pod("a/equal", 2, on="n", priority=5), pod("b/lowest", 2, on="n")]
    engine = engine_of(
        CAPACITY, [node("n", 64), quota("a", 2, 4), quota("b", 8), *held], waiter("a/w", size, 2, priority=5)
    )
    assert (evicted(engine), len(bound(engine, "w"))) == (["low"], size)


@both_points
def test_a_job_without_a_quota_evicts_only_pods_without_one(size):
    held = [pod("a/borrower", 4, on="n"), pod("c/free", 4, on="n", priority=1)]
    assert evicted(engine_of(CAPACITY, [node("n"), quota("a", 0), *held], waiter("d/w", size, 4, priority=5))) == [
        "free"
    ]


def test_a_gang_of_one_large_pod_reclaims_a_whole_node():
    cluster = [node("m", 4), node("n", 4), quota("a", 4), quota("b", 4)]
    cluster += [pod(f"a/{on}{index}", 2, on=on, priority=index) for on in "mn" for index in range(2)]
    assert evicted(engine_of(HELM, cluster, gang("b/w", 1, 4))) == ["m0", "m1"]


def test_default_preemption_ignores_the_quota_of_a_single_pod_as_upstream_does():
    cluster = [node("n"), quota("a", 4, 4), quota("b", 4), pod("a/own", 4, on="n", priority=9), pod("b/low", 4, on="n")]
    engine = engine_of(HELM, cluster, pod("a/p", 4, priority=9))
    assert (evicted(engine), bound(engine)) == (["low"], [])


def test_default_preemption_does_not_evict_guaranteed_pods_to_lift_a_gangs_quota():
    cluster = [
        node("n", 64),
        quota("a", 4),
        quota("b", 4),
        pod("a/own", 4, on="n", priority=9),
        pod("b/low", 4, on="n"),
    ]
    assert evicted(engine_of(HELM, cluster, gang("a/g", 2, 2, priority=9))) == []


def test_default_preemption_evicts_nobody_for_a_gang_of_which_the_quota_admits_only_a_part():
    cluster = [node("n", 4), quota("a", 2), quota("b", 4), pod("b/low", 4, on="n")]
    engine = engine_of(HELM, cluster, gang("a/g", 2, 2, priority=9))
    assert (evicted(engine), bound(engine)) == ([], [])


def test_a_gang_preempts_within_its_quota_although_another_plugins_limit_is_far_away():
    class NoLimit:
        judges_pod_alone = True

        def rests_on(self, pods):
            return ()

        def pre_filter(self, state, pod, nodes):
            return None, None

        def clears(self, pod):
            return True

    cluster = [node("n"), quota("a", 4, 4), pod("a/low", 4, on="n")]
    assert evicted(engine_of(CAPACITY, cluster, gang("a/g", 2, 2, priority=9), plugins=[NoLimit])) == ["low"]


def test_the_pods_of_a_failed_child_cost_no_further_victim_although_they_exceed_the_quota():
    def member(name, group):
        return pod(f"a/{name}", 4, priority=9, schedulingGroup={"podGroupName": group})

    tree = [make_composite_pod_group("tree", "a").min_group_count(1).priority(9).obj()]
    for name, minimum in (("fails", 2), ("starts", 1)):
        tree.append(make_pod_group(name, "a").parent("tree").min_count(minimum).priority(9).obj())
    tree += [member("f0", "fails"), member("f1", "fails"), member("s", "starts")]
    cluster = [node("n"), quota("a", 4, 4), pod("a/low", 8, on="n"), pod("a/bystander", 0, on="n")]
    engine = engine_of(CAPACITY, cluster, tree, group_scheduling={"preCheck": False})
    assert (evicted(engine), bound(engine)) == (["low"], ["s"])


def test_default_preemption_still_serves_a_gang_that_its_quota_admits():
    cluster = [node("n"), quota("a", 8), pod("c/low", 8, on="n")]
    engine = engine_of(HELM, cluster, gang("a/g", 2, 4, priority=9))
    assert (evicted(engine), bound(engine)) == (["low"], ["g-0", "g-1"])


def test_an_older_configuration_may_enable_each_point():
    points = {point: {"enabled": named("CapacityScheduling")} for point in ("preFilter", "postFilter", "reserve")}
    points["postFilter"]["disabled"] = named("*")
    assert evicted(engine_of(config(points), borrowed(), gang("b/w", 2, 2))) == ["a0", "a1"]


# --- cost, accelerators and copies ------------------------------------------------------------------------------------


def test_each_pod_is_counted_once(monkeypatch):
    counted, count = [], NamespaceRequests._count
    monkeypatch.setattr(NamespaceRequests, "_count", lambda *args: counted.append(count(*args)))
    cluster = [node("n", 200, pods=200), quota("a", 200), *(pod(f"a/old{index}", 1, on="n") for index in range(50))]
    engine = engine_of(CAPACITY, cluster, [pod(f"a/p{index}", 1) for index in range(50)])
    assert len(engine.bindings) == 50
    assert 99 <= len(counted) <= 100


def story(seed):
    draw = Random(seed)
    yield [*(node(f"n{index}", draw.choice((4, 8))) for index in range(3)), quota("a", 8, 12), quota("b", 6)]
    for number in range(24):
        namespace, what = draw.choice("aabbc"), draw.random()
        if what < 0.1:
            yield quota(namespace, draw.randrange(10), draw.choice((None, 6, 12)))
        elif what < 0.25:
            yield draw.random()  # which of the bound pods ends
        elif what < 0.3:
            yield node(f"more{number}", 4)
        else:
            spec = {"priority": draw.choice((0, 0, 0, 1, 2))}
            if (size := draw.choice((1, 2, 2))) > 1 and draw.random() < 0.3:
                spec["min_resources"] = {GPU: draw.choice((2, 6))}
            yield waiter(f"{namespace}/j{number}", size, draw.choice((2, 4, 8)), **spec)


def told(engine):
    waiting = {key: pod.condition("PodScheduled") for key, pod in engine.core.world.pods.items() if not pod.node_name}
    return dict(engine.bindings), engine.evicted, {key: each and each.message for key, each in waiting.items()}


@pytest.mark.parametrize("seed", range(4))
def test_the_accelerated_engine_a_fork_and_a_checkpoint_equal_the_oracle(seed, tmp_path):
    shape, policy = (CAPACITY, HELM)[seed % 2], ("kube", "fifo")[seed // 2 % 2]
    engines = [engine_of(shape, oracle=oracle, policy=policy) for oracle in (True, False)]
    for at, step in enumerate(story(seed)):
        if at == 12:
            engines[1].save(tmp_path / "saved")
            engines += [engines[1].fork(), Engine.load(tmp_path / "saved")]
        for engine in engines:
            if isinstance(step, float) and (keys := sorted(engine.bindings)):
                engine.delete(engine.core.pod(keys[int(step * len(keys))]))
            play(engine, [] if isinstance(step, float) else step, seconds=12)
        assert all(told(engine) == told(engines[0]) for engine in engines), at
    assert engines[0].evicted


def test_a_custom_object_keeps_the_time_at_which_it_was_first_applied(tmp_path):
    engine_of(CAPACITY, quota("a", 1), quota("b", 1), [quota("a", 2), quota("b", 2)]).save(tmp_path / "engine")
    plugin = Engine.load(tmp_path / "engine").core.frameworks["default-scheduler"].plugins["CapacityScheduling"]
    assert {name: each.source.creation_timestamp for name, each in plugin.quotas.items()} == {"a": 0, "b": 30 * 10**9}
