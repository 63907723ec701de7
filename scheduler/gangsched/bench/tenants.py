"""Benchmarks of fair sharing: the tenants, and the cost of keeping them and their jobs in order."""

from __future__ import annotations

from collections.abc import Sequence

from attrs import evolve

from gangsched.bench.queue_case import REPEATS, Operation, Work
from gangsched.bench.sizes import Sizes
from gangsched.bench.tiers import FAIR, HIERARCHICAL
from gangsched.bench.workload import Workload
from gangsched.bench.workloads import gangs, pods_like
from gangsched.engine.scheduler import Scheduler
from gangsched_framework.infos import QueuedPodInfo
from gangsched_framework.objects import QUEUE_NAME, Queue
from gangsched_framework.testing import make_node, make_pod, make_queue

GANGS_OF = 100
"""The number of tenants over which a case's gangs are spread."""
_DEPARTMENTS = 5
_SHAPES = tuple(make_pod("template").requests(cpu=f"{cpu}m", memory="500Mi") for cpu in (100, 250, 500, 1000))


def tenants(count: int) -> tuple[Queue, ...]:
    """Tenants of weights 1 to 3, each in one of five departments of weights 1 to 5."""
    return tuple(
        make_queue(f"tenant-{t:04}")
        .weight(1 + t % 3)
        .hierarchy(f"root/department-{t % _DEPARTMENTS}/tenant-{t:04}", f"1/{1 + t % _DEPARTMENTS}/{1 + t % 3}")
        .obj()
        for t in range(count)
    )


def gangs_of_tenants(sizes: Sizes) -> Workload:
    """The workload of ``gangs``, with the gangs assigned to the tenants in turn."""
    plain, queues = gangs(sizes), tenants(GANGS_OF)
    owned = tuple(
        evolve(group, annotations={QUEUE_NAME: queues[g % GANGS_OF].name}) for g, group in enumerate(plain.groups)
    )
    return evolve(plain, groups=owned, queues=queues, tiers=FAIR)


def _wait(core: Scheduler, n: int, queues: Sequence[Queue]) -> None:
    """Add ``n`` pods of four shapes, spread over the tenants. Together they request about twice the cluster."""
    for queue in queues:
        core.add(queue)
    shaped = [pods_like(template, n, f"shape-{s}") for s, template in enumerate(_SHAPES)]
    for i in range(n):
        pod = shaped[i % len(shaped)][i]
        core.add(evolve(pod, annotations={QUEUE_NAME: queues[i % len(queues)].name}))
    core.add(make_node("node").capacity(cpu=max(1, n // 4), memory=f"{n}Gi", pods=2 * n).obj())


def _pop_of(count: int, tiers: tuple[str, ...], suffix: str) -> Operation:
    def prepare(core: Scheduler, n: int) -> Work:
        """Pop a pod and count it as placed, so that the shares of its tenant and its job grow."""
        _wait(core, n, tenants(count))
        queue, accounts, pops = core.queue, core.world.accounts, max(1, min(n // 4, REPEATS))
        assert accounts is not None

        def work() -> int:
            for _ in range(pops):
                info = queue.pop()
                assert isinstance(info, QueuedPodInfo)
                accounts.see(info.pod, placed=True)
            return pops

        work()  # not timed: the first read sorts the new pods
        return work

    return Operation(
        f"PopOf{count}Tenants{suffix}", f"the next by {'+'.join(tiers)} of n, and its share", prepare, tiers
    )


OPERATIONS: tuple[Operation, ...] = tuple(
    _pop_of(count, tiers, suffix) for tiers, suffix in ((FAIR, ""), (HIERARCHICAL, "HDRF")) for count in (15, 100, 1000)
)
