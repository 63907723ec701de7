"""What one change adds to the CPU time of a replay: a policy, an option, or ten times the work.

    python -m benchmarks.replays.options [--rounds 3] [--trace FILE [--nodes NODES]] [CASE ...]

A CASE may be a glob, such as 'causes-*'. Each figure is the median ratio of pairs of replays, without start-up. The
mean waits show whether both replays have the same load. A goal is the highest ratio that we accept. On a shared
machine, one pair is too noisy to judge a goal by.

Most cases replay jobs of the Philly example on 32 nodes of 8 GPUs. The cases policy-* take --trace in their place.
"""

from __future__ import annotations

import argparse
from collections.abc import Iterator
from fnmatch import fnmatchcase
from statistics import median_high
from time import process_time
from typing import Any, NamedTuple

from benchmarks import job_tables
from benchmarks.job_tables import all_at_once, backlog, philly, repeated
from gangsched import replay_trace
from gangsched.config.policies import POLICIES
from gangsched.gc_tuning import calm_collector

TEN_DAYS = job_tables.EXAMPLES / "philly-10-days.csv.gz"


class Case(NamedTuple):
    """``base`` has the keywords of the first replay, and ``change`` those that differ in the second."""

    name: str
    base: dict[str, Any]
    change: dict[str, Any]
    goal: float | None = None


class Cost(NamedTuple):
    seconds: float
    mean_wait: float

    def __str__(self) -> str:
        return f"{self.seconds:.1f} s (mean wait {self.mean_wait:,.0f} s)"


def policies(trace: str | None, nodes: str | None) -> Iterator[Case]:
    """Compare each preset with fifo, and three with easy, all on the engine. The goal for those is set on KTH-SP2."""
    jobs = dict(trace=trace, nodes=nodes) if trace else dict(trace=philly(2000), nodes=nodes or "32x8gpu")
    base = dict(jobs, policy="fifo", full_engine=True)
    for policy in POLICIES:
        if policy != "fifo":
            yield Case(f"policy-{policy}", base, dict(policy=policy))
    yield Case("policy-proportion-backoff", base, dict(policy="proportion", retry="backoff"))
    for policy in ("conservative", "srtf", "fairshare"):
        change = dict(policy=policy)
        if policy == "fairshare" and ".swf" in (trace or ""):
            change["columns"] = "queue=user"  # KTH-SP2 has no queues
        yield Case(f"policy-easy-to-{policy}", dict(base, policy="easy"), change, 3)


def features() -> Iterator[Case]:
    yield Case("no-gangs", dict(trace=TEN_DAYS, until="3d", pod_per_gpu=True), dict(gangs="none"), 4)
    yield Case("pool", dict(trace=philly(10_000, first=0), nodes="312x8gpu"), dict(nodes=None, pool="0..312x8gpu"), 3)

    # These speeds keep the load about the same. Faster nodes would shorten the queue, and so hide the cost.
    models = ["32x8gpu,model=A100", "32x8gpu,model=H100"]
    mixed = dict(trace=philly(3000, first=0), nodes=models, policy="fifo", full_engine=True)
    yield Case("speeds", mixed, dict(speed={"A100": 0.8, "H100": 1.3}), 1.2)

    jobs = philly(1000)
    flat = dict(trace=jobs, config=job_tables.FLAT_DRF, queues=job_tables.departments(jobs))
    yield Case("hierarchy", flat, dict(config=job_tables.HIERARCHICAL_DRF), 3)

    # These guarantees are too small to be taken, so the replay checks them at every instant.
    teams = dict(trace=backlog(1000, (1, 2, 4), 100, queues=100), queues=job_tables.quota_tree(guaranteed=False))
    capacity = dict(policy="drf", plugins=["Capacity"], plugin_args={"Capacity.hierarchical": True})
    yield Case("guarantees", teams | capacity, dict(queues=job_tables.quota_tree(guaranteed=True)), 1.2)


def causes() -> Iterator[Case]:
    """The goal is 1.7 on the job-level path, and 1.15 on the engine."""
    change = dict(causes=True)
    for policy in ("fifo", "easy", "proportion"):
        yield Case(f"causes-{policy}", dict(trace=TEN_DAYS, nodes="56x8gpu", policy=policy), change, 1.7)
    for policy in ("kube", "volcano", "kueue"):
        yield Case(f"causes-{policy}", dict(trace=philly(2000), policy=policy), change, 1.15)
    equal, different = (backlog(job_tables.BACKLOG, (1, 2, 4, 8, 16), 20_000, cpus=cpus) for cpus in (False, True))
    yield Case("causes-backlog", dict(trace=equal, policy="fifo"), change, 1.7)
    yield Case("causes-backlog-all-differ", dict(trace=different, policy="fifo"), change, 1.7)
    yield Case("causes-backlog-engine", dict(trace=equal, policy="fifo", full_engine=True), change, 1.15)
    yield Case("causes-backlog-kueue", dict(trace=equal, policy="kueue"), change, 1.15)


def kueue() -> Iterator[Case]:
    jobs = repeated(philly(1000), 10)
    yield Case("kueue", dict(trace=jobs), dict(policy="kueue"), 2)
    yield Case("kueue-backlog", dict(trace=philly(3000, first=0)), dict(policy="kueue"), 2)
    in_racks = dict(trace=jobs, nodes="312x8gpu,rack=8", topology="rack", policy="kueue")
    yield Case("kueue-topology", in_racks, dict(policy="kueue-topology"), 2)


def growth() -> Iterator[Case]:
    """Ten times the jobs, or the queues, may cost 15 times as much."""
    plain = philly(1000)
    ranked = job_tables.with_priorities(plain)
    yield Case("growth-score", dict(trace=plain, plugins=[job_tables.Pack]), dict(trace=repeated(plain, 10)), 15)
    yield Case("growth-priorities", dict(trace=ranked), dict(trace=repeated(ranked, 10)), 15)
    yield Case("growth-preempt", dict(trace=ranked, config=job_tables.PREEMPT), dict(trace=repeated(ranked, 10)), 15)
    waiting = dict(trace=all_at_once(1000, queues=4), policy="kueue")
    yield Case("growth-kueue-jobs", waiting, dict(trace=all_at_once(10_000, queues=4)), 15)
    yield Case("growth-kueue-queues", waiting, dict(trace=all_at_once(1000, queues=40)), 15)


def cases() -> list[Case]:
    return [*policies(None, None), *features(), *causes(), *kueue(), *growth()]


def cost(keywords: dict[str, Any]) -> Cost:
    with calm_collector(collect=True):
        start = process_time()
        summary = replay_trace(**{"nodes": "32x8gpu", **keywords}, quiet=True).summary
        return Cost(process_time() - start, summary["waiting_seconds"]["mean"])


def measure(case: Case, rounds: int) -> str:
    """Return a line on the pair of replays that has the median ratio."""
    changed = case.base | case.change
    cost(changed | {"until": "1s"})  # imports the modules
    pairs = [(cost(case.base), cost(changed)) for _ in range(rounds)]
    ratio, before, after = median_high((after.seconds / before.seconds, before, after) for before, after in pairs)
    return f"{case.name}: {before} -> {after}: {ratio:.2f} times" + (f" (goal {case.goal})" if case.goal else "")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--trace")
    parser.add_argument("--nodes")
    parser.add_argument("patterns", nargs="*", metavar="CASE", help=", ".join(case.name for case in cases()))
    asked = parser.parse_args()
    known = list(policies(asked.trace, asked.nodes)) if asked.trace or asked.nodes else cases()
    chosen = []
    for pattern in asked.patterns or ["*"]:
        if not (found := [case for case in known if fnmatchcase(case.name, pattern)]):
            parser.error(f"no case matches {pattern}; choose from {', '.join(case.name for case in known)}")
        chosen += found
    for case in chosen:
        print(measure(case, asked.rounds), flush=True)


if __name__ == "__main__":
    main()
