"""``Proportion.borrow``: its limit, its price, and what a subclass of Proportion gets."""

import pytest
from attrs import evolve

from gangsched import Engine, replay_trace
from gangsched_framework.errors import GangschedError
from gangsched_framework.objects import Queue
from gangsched_framework.testing import make_node, make_pod, make_pods, make_queue
from gangsched_plugins.queue_sort.proportion import Proportion
from tests.plugins.queue_sort.elastic import by_job, gang, node, play, queue, replicas, sorted_by, victims
from tests.plugins.reclaim.borrowers import reclaim, single
from tests.pool_manifests import pool
from tests.scheduler.live import objects as live
from tests.scheduler.live.scripted import SteppedHost

BORROW = {"policy": "proportion", "plugin_args": {"Proportion.borrow": True}}
NODE = node("n", 8)
RIVALS = [NODE, queue("a"), queue("b"), *gang("a", "a", 6, 6), *gang("b", "b", 6, 6)]


def held(*steps, **options):
    return by_job(play(*steps, **options)[0].bindings)


def pods(name, count=8):
    return make_pods(count, name).requests(gpu=1, cpu=1).in_queue(name).obj()


BESIDE_AN_UNUSED_SHARE = [NODE, queue("a"), queue("b"), *gang("b", "b", 4, 5), *pods("a")]
"""The gang of queue b lacks a pod. No loan applies, since queue a reaches its share exactly."""


def test_only_true_lets_a_queue_take_an_unused_share():
    in_a_file = sorted_by("Proportion", Proportion={"borrow": True})
    assert held(BESIDE_AN_UNUSED_SHARE, **BORROW) == held(BESIDE_AN_UNUSED_SHARE, config=in_a_file) == {"a": 8}
    assert held(BESIDE_AN_UNUSED_SHARE, policy="proportion", plugin_args="Proportion.borrow=false") == {"a": 4}
    assert not Engine(policy="proportion").config.profiles[0].args.get("Proportion")


def test_trees_still_take_turns_by_weight():
    trees = [*replicas("a", "a", 4), *replicas("b", "b", 4)]
    assert held([NODE, queue("a"), queue("b", 3), *trees], **BORROW) == {"a": 2, "b": 6}


@pytest.mark.parametrize(
    ("queues", "limit"),
    [([queue("a", capability=5)], "capability 5"), ([queue("a"), queue("b", guarantee=3)], "realCapability 5")],
)
def test_a_refusal_names_the_limit(queues, limit):
    engine, _ = play([NODE, *queues, *pods("a")], **BORROW)
    assert len(engine.bindings) == 5
    assert f"6 would exceed {limit}" in str(engine.explain("a-7"))


def test_a_capability_of_0_bars_gpus_but_not_cpus():
    queues = [make_queue("a").capability(gpu=0).obj(), make_queue("b").capability(cpu=0).obj()]
    assert held([NODE, *queues, *pods("a"), *pods("b", 3)], **BORROW) == {"b": 3}


def test_a_queue_that_deserves_nothing_gets_only_what_is_left():
    assert held([NODE, Queue("a", weight=0), queue("b"), *pods("a"), *pods("b", 6)], **BORROW) == {"a": 2, "b": 6}


@pytest.mark.parametrize("retry", ["on-release", "backoff"])
def test_a_limit_that_rises_wakes_a_queue_whose_share_stays(retry):
    first = [NODE, queue("a", capability=5), queue("b"), queue("c"), *gang("b", "b", 9, 9), *pods("a")]
    assert held(first, retry=retry, **BORROW) == {"a": 5}
    assert held(first, [queue("a", capability=7)], retry=retry, **BORROW) == {"a": 7}


def test_a_resource_may_appear_after_the_first_cycle():
    late = make_pod("late").requests(**{"rdma/ib": 1}).obj()
    adapter = make_node("ib").capacity(pods=9, **{"rdma/ib": 1}).obj()
    assert held(RIVALS, [late], [adapter], **BORROW) == {"a": 6, "late": 1}


@pytest.mark.parametrize(("limit", "expected"), [({}, {"a": 6, "b": 6}), ({"capability": 5}, {"a": 6})])
def test_a_pool_grows_for_the_gangs(limit, expected):
    objects = [pool(max=2), queue("a"), queue("b", **limit), *RIVALS[3:]]
    assert held(objects, **BORROW) == expected


def test_the_live_scheduler_borrows():
    def bound(**arguments):
        queues = [{"apiVersion": live.VOLCANO, "kind": "Queue", "metadata": {"name": name}} for name in "ab"]
        jobs = []
        for name, team, size in (("first", "a", 2), ("second", "a", 2), ("too-large", "b", 5)):
            group, *members = live.job(name, size, live.VOLCANO)
            group["spec"]["queue"] = team
            jobs += [group, *members]
        config = Engine(config=sorted_by("Proportion", Proportion=arguments)).config
        return len(SteppedHost(*live.nodes(1), *queues, *jobs, config=config).settle())

    assert (bound(), bound(borrow=True)) == (2, 4)


def start_of_gang(of_queue="b", priority=0, **options):
    """When a gang of 4 GPUs starts, while queue a frees one GPU every 10 s and has small jobs for 400 s."""
    small = [{"queue": "a", "submit": 0, "duration": min(80, 10 * n), "gpus": 1} for n in range(1, 9)]
    later = [{"queue": "a", "submit": 2, "duration": 80, "gpus": 1}] * 40
    jobs = [*small, {"queue": of_queue, "submit": 1, "duration": 10, "gpus": 4, "pods": 4}, *later]
    rows = [{"name": f"j{number}", **job} for number, job in enumerate(jobs)]
    run = replay_trace(rows, "1x8gpu", queues=[evolve(queue("a"), priority=priority), queue("b")], **BORROW, **options)
    return next(job["placed"] for job in run.whole_jobs if job["name"] == "j8")


def test_backfill_or_reclaim_keeps_borrowers_from_starving_a_gang():
    assert start_of_gang() == 440
    assert start_of_gang(plugins=["EasyBackfill"]) == start_of_gang("a", plugins=["EasyBackfill"]) == 40
    assert start_of_gang(plugins=["Reclaim"]) <= 31


def test_only_reclaim_keeps_a_queue_of_higher_priority_from_taking_everything():
    assert start_of_gang(priority=1, plugins=["EasyBackfill"]) == 440
    assert start_of_gang(priority=1, plugins=["Reclaim"]) <= 31


@pytest.mark.parametrize("options", [{}, BORROW], ids=["loans", "borrow"])
@pytest.mark.parametrize(("cpus", "evicted"), [(8, {}), (1, {"large": 6})], ids=["better off", "worse off"])
def test_reclaim_counts_all_resources_of_the_job_since_a_victim_could_return(options, cpus, evicted):
    """Queue a would keep 2 of the 7 GPUs that it deserves. Queue b has no GPU, but 8 of its 16 CPUs, or 1 of 9."""
    kept = single("kept", "a", 2).label("volcano.sh/preemptable", "false").obj()
    first = [NODE, queue("a"), queue("b"), kept, *gang("large", "a", 6, 6), *gang("own", "b", 1, 1, cpu=cpus)]
    _, reports = reclaim(first, gang("new", "b", 1, 1, gpu=1, cpu=8), **options)
    assert victims(reports) == evicted


class Renamed(Proportion):
    name = "Renamed"


@pytest.mark.parametrize("value", ["yes", 1])
def test_a_value_that_is_no_boolean_is_an_error(value):
    for options in (
        {"policy": "proportion", "plugin_args": {"Proportion.borrow": value}},
        {"config": sorted_by("Proportion", Proportion={"borrow": value})},
        {"plugins": [Renamed], "plugin_args": {"Renamed.borrow": value}},
    ):
        with pytest.raises(GangschedError, match=r"borrow.*(true or false|bool)"):
            Engine(**options)


def test_a_subclass_takes_the_argument():
    assert held(BESIDE_AN_UNUSED_SHARE, plugins=[Renamed]) == {"a": 4}
    assert held(BESIDE_AN_UNUSED_SHARE, plugins=[Renamed], plugin_args="Renamed.borrow=true") == {"a": 8}


@pytest.mark.quick(only=["None"])
@pytest.mark.parametrize("passed", [None, {}, {"borrow": 0.5, "other": 1}])
def test_a_subclass_may_pass_on_any_arguments_and_is_not_told_to_borrow(passed):
    class Own(Renamed):
        def __init__(self, args, handle):
            super().__init__(passed, handle)

    engine, _ = play(BESIDE_AN_UNUSED_SHARE, plugins=[Own, "Reclaim"])
    assert by_job(engine.bindings) == {"a": 4}
    assert "Proportion.borrow" not in str(engine.why("a-7"))


@pytest.mark.parametrize(("priority", "start"), [(1, 300), (0, 100)])
def test_reclaim_spares_a_queues_only_gang_so_only_equal_priorities_help(priority, start):
    gangs = [{"queue": "a", "submit": submit, "duration": 100, "gpus": 6, "pods": 6} for submit in (0, 50, 150)]
    jobs = [*gangs, {"queue": "b", "submit": 1, "duration": 100, "gpus": 4, "pods": 1}]
    queues = [evolve(queue("a"), priority=priority), queue("b")]
    run = replay_trace(jobs, "1x8gpu", queues=queues, plugins=["Reclaim"], **BORROW)
    assert [job["placed"] for job in run.whole_jobs if job["queue"] == "b"] == [start]


@pytest.mark.parametrize("policy", ["drf", "proportion"])
def test_a_file_that_lets_a_disabled_proportion_borrow_is_warned_of(policy):
    profile = {"pluginConfig": [{"name": "Proportion", "args": {"borrow": True}}]}
    engine, _ = play(RIVALS, config=sorted_by("Proportion") | {"profiles": [profile]}, policy=policy)
    assert ("Proportion.borrow has no effect" in str(engine.warnings)) == (policy == "drf")
    assert len(engine.bindings) == 6
