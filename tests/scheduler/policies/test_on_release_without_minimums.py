"""Under ``retry: on-release``, a profile that lets a part of a gang start retries the gang when that part has room."""

import pytest

from gangsched import Engine
from gangsched_framework.status import Code, Status
from gangsched_framework.testing import make_composite_pod_group, make_node, make_pod, make_pod_group, make_pods
from gangsched_plugins.gang_scheduling import GangScheduling

WITHOUT_GANGS = {
    "apiVersion": "kubescheduler.config.k8s.io/v1",
    "kind": "KubeSchedulerConfiguration",
    "profiles": [{"plugins": {"multiPoint": {"disabled": [{"name": "GangScheduling"}]}}}],
}


class HalfGang:
    def placement_feasible(self, state, group, progress):
        if 2 * progress.scheduled >= group.group.required:
            return None
        return Status(Code.WAIT if progress.remaining else Code.UNSCHEDULABLE, ("less than half is placed",))


def with_waiting_gang(**options):
    """Return an engine in which a gang of four waits. Deleting ``large`` frees room for two, and ``small`` for none."""
    engine = Engine(config=WITHOUT_GANGS, **options)
    engine.apply(make_node("n").capacity(cpu=9, pods=110).obj())
    for name, cpu in {"small": 1, "large": 4, "other": 4}.items():
        engine.apply(make_pod(name).requests(cpu=cpu).node("n").obj())
    engine.apply(make_pod_group("job").min_count(4).obj(), make_pods(4).in_group("job").requests(cpu=2).obj())
    engine.run_until("1m")
    return engine


def started_after_release(engine):
    engine.delete("large")
    engine.run_until("1h")
    return len([pod for pod in engine.bindings if pod not in ("default/small", "default/other")])


@pytest.mark.parametrize("plugins", [[], [HalfGang]])
@pytest.mark.parametrize("policy", ["fifo", "drf"])
def test_a_part_of_a_gang_starts_also_in_a_fork(policy, plugins):
    engine = with_waiting_gang(policy=policy, plugins=plugins)
    assert started_after_release(engine.fork()) == 2
    assert started_after_release(engine) == 2


@pytest.mark.parametrize(
    ("policy", "plugins"),
    [
        ("easy", []),
        ("strict-fifo", []),
        ("conservative", []),
        ("drf", ["Reclaim"]),
        ("drf", ["Reclaim", "EasyBackfill"]),
    ],
)
def test_backfill_and_reclaim_decide_as_without_accelerators(policy, plugins):
    fast, plain = (with_waiting_gang(policy=policy, plugins=plugins, accelerators=on) for on in (True, False))
    assert started_after_release(fast) == started_after_release(plain)


def test_a_retry_is_still_skipped_if_no_pod_has_room():
    engine = with_waiting_gang(policy="fifo")
    engine.delete("small")
    assert not list(engine.run())


@pytest.mark.parametrize("policy", ["fifo", "kube"])
@pytest.mark.parametrize("in_tree", [False, True])
def test_a_subclass_in_place_of_gang_scheduling_lets_a_complete_gang_start(in_tree, policy):
    class OwnGangs(GangScheduling):
        name = "OwnGangs"

    engine = Engine(config=WITHOUT_GANGS, policy=policy, plugins=[OwnGangs])
    group = make_pod_group("job").min_count(2)
    if in_tree:
        engine.apply(make_composite_pod_group("tree").min_group_count(1).obj())
        group = group.parent("tree")
    engine.apply(make_node("n").capacity(pods=110).obj(), group.obj(), make_pods(2).in_group("job").obj())
    engine.run()
    assert (len(engine.bindings), engine.now) == (2, 0)
