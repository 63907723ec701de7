"""Measures the tables of docs/performance.md in one run of a few CPU minutes.

    python -m benchmarks.performance_page [--write]

It prints each table. --write also puts them into the page, between their markers.
"""

from __future__ import annotations

import argparse
import gzip
import json
import os
import platform
import re
import subprocess
import sys
import tempfile
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import islice
from pathlib import Path
from random import Random
from statistics import mean, median

import numpy as np

from benchmarks import ablation, device_claims, dump_loading, forking, loading, replay_scale, why_cost
from gangsched import Engine, __version__
from gangsched.bench.cases import find
from gangsched.gc_tuning import calm_collector

ROOT = Path(__file__).resolve().parents[1]
PAGE = ROOT / "docs" / "performance.md"
ROUNDS = 3
Rows = Iterator[Sequence[str]]
"""A table, its heading first."""

CASES = {
    "SchedulingBasic/5000Nodes_10000Pods": "equal",
    "GangScheduling/5000Nodes_3000x3": "gangs of 3",
    "GangScheduling/5000Nodes_9x1000": "gangs of 1,000",
    "CPGGang/5000Nodes_1500x2x3": "trees of 2 × 3",
    "FairGangScheduling/5000Nodes_3000x3": "gangs under DRF",
    "TopologyAwareScheduling/5000Nodes_750x4": "gangs in racks",
    "TopologySpreading/5000Nodes_5000Pods": "spread over zones",
    "DistinctShapes/5000Nodes_2000Pods": "all different",
    "ManyServices/5000Nodes_2000Pods": "200 services with anti-affinity",
    "PreemptionBasic/500Nodes_500Pods": "three victims each",
    "PreemptionGang/500Nodes_50x10": "preempting gangs",
}

# A child's peak memory starts at its parent's size, so a small process starts the command and reads its usage.
_LAUNCHER = """
import resource, subprocess, sys
code = subprocess.call([sys.executable, "-m", "gangsched", *sys.argv[1:]], stdout=subprocess.DEVNULL)
usage = resource.getrusage(resource.RUSAGE_CHILDREN)
print(code, usage.ru_utime + usage.ru_stime, usage.ru_maxrss * (1 if sys.platform == "darwin" else 1024))
"""


def command(folder: Path, *arguments: str) -> tuple[str, str]:
    """CPU seconds and peak MB of one whole command. Bytecode is cached, as it is in an installed package."""
    env = {**os.environ, "PYTHONDONTWRITEBYTECODE": ""}
    call = [sys.executable, "-c", _LAUNCHER, *arguments]
    done = subprocess.run(call, cwd=folder, env=env, capture_output=True, text=True, check=True)
    code, cpu, peak = map(float, done.stdout.split())
    if code not in (0, 1) or "Traceback" in done.stderr:  # 1 can mean that a job waits
        sys.exit(f"gangsched {' '.join(arguments)} failed:\n{done.stderr}")
    return f"{cpu:.1f}", f"{peak / 1e6:,.0f}"


def cycles(folder: Path) -> Rows:
    yield "Case", "Pods", "CPU µs a pod"
    for case in find(list(CASES)):
        times = []
        for _ in range(ROUNDS):
            trial = case.trial()
            with calm_collector(collect=True):
                times.append(trial.run(None).cpu_seconds)
        yield case.name, CASES[case.name], f"{median(times) * 1e6:,.0f}"


def accelerators(folder: Path) -> Rows:
    yield "Pods", "Change", "Times the CPU"
    for case, change, setup in ablation.ROWS:
        yield case, change, _ratio(ablation.cost(case, setup) / ablation.cost(case, ablation.Setup()))
    plain, claim = device_claims.costs(ROUNDS, device_claims.KINDS[:2]).values()
    yield "single pods", "one device claim each, cold caches", _ratio(claim / plain)


def _ratio(value: float) -> str:
    return f"{value:.1f}" if value < 9.95 else f"{float(f'{value:.2g}'):,.0f}"


def write_backlog(
    path: Path, count: int, gpus: Sequence[int], demand: int, queues: int = 8, cpus: bool = False
) -> None:
    """Poisson arrivals of half-hour jobs that would keep ``demand`` GPUs busy. With ``cpus``, nearly all differ."""
    draw, now, lines = Random(1), 0.0, ["submit,duration,gpus,queue" + ",cpus" * cpus]
    for _ in range(count):
        now += draw.expovariate(demand / mean(gpus) / 1800)
        line = f"{now:.0f},{1 + draw.expovariate(1 / 1800):.0f},{draw.choice(gpus)},q{draw.randrange(queues)}"
        lines.append(f"{line},{draw.uniform(1, 12):.3f}" if cpus else line)
    path.write_text("\n".join(lines) + "\n", encoding="utf-8")


def replays(folder: Path) -> Rows:
    with gzip.open(ROOT / "examples" / "philly-10-days.csv.gz") as table:
        (folder / "philly.csv").write_bytes(b"".join(islice(table, 5001)))
    replay_scale.write_table(folder / "long.csv", 100_000)
    small = (1, 1, 1, 1, 2, 4, 8, 16)
    write_backlog(folder / "sizes.csv", 1500, small, 6400, cpus=True)
    write_backlog(folder / "queues.csv", 500, small, 6400, queues=200)
    write_backlog(folder / "wide.csv", 60, range(800, 3200, 8), 13_000)
    for policy in ("drf", "volcano"):  # compiles the modules
        command(folder, "replay", "queues.csv", "--nodes", "1x8gpu", "--policy", policy, "--until", "1s")
    yield "Jobs", "Nodes", "Policy", "CPU s", "Peak MB"
    for about, name, nodes, policies in (
        (
            "the first 5,000 of the Philly example",
            "philly",
            64,
            ("fifo", "easy", "drf", "fifo --full-engine", "kube", "volcano"),
        ),
        ("100,000 at 70 % load", "long", 64, ("fifo",)),
        ("a backlog of 1,500 with different CPU requests", "sizes", 16, ("fifo", "kube", "volcano")),
        ("a backlog of 500 over 200 queues", "queues", 16, ("volcano",)),
        ("60 gangs of 100 to 400 pods", "wide", 1024, ("kube",)),
    ):
        for at, policy in enumerate(policies):
            options = "--nodes", f"{nodes}x8gpu", "-o", "json", "--policy", *policy.split()
            figures = command(folder, "replay", f"{name}.csv", *options)
            yield *(("", "") if at else (about, f"{nodes:,}")), f"`{policy}`", *figures


def commands(folder: Path) -> Rows:
    yield "Work", "CPU s", "Peak MB"
    yield "`gangsched --version`", *command(folder, "--version")
    items = list(why_cost.cluster(5000, "default-scheduler"))
    (folder / "cluster.json").write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    yield (
        "`run`: 5,000 nodes, 10,000 running pods, a blocked gang of 1,000",
        *command(folder, "run", "-f", "cluster.json"),
    )
    yield "`why` for that gang", *command(folder, "why", "podgroup/train", "-f", "cluster.json")
    dump_loading.write(folder / "dump.json", 15_000)
    size = (folder / "dump.json").stat().st_size / 1e6
    yield f"`run` on a generated dump of 15,000 pods ({size:.0f} MB)", *command(folder, "run", "-f", "dump.json")
    for form, path in loading.write(folder, 10_000).items():
        yield f"read 10,000 small pods from {form}", f"{loading.seconds(loading.load, path):.1f}", ""
    engine, saved = Engine(), folder / "engine.json.gz"
    engine.apply(*forking.cluster(5000, gangs=False))
    engine.core.snapshot.refresh()  # builds the node table, which a fork must copy
    for about, work in (
        ("`fork` an engine with 5,000 nodes and 50,000 pods", engine.fork),
        ("`save` it", lambda: engine.save(saved)),
        ("`load` it", lambda: Engine.load(saved)),
    ):
        yield about, f"{forking.milliseconds(work, 1) / 1000:.2g}", ""


TABLES = (cycles, accelerators, replays, commands)


def host() -> str:
    info = Path("/proc/cpuinfo")
    model = re.search(r"model name\s*: (.+)", info.read_text()) if info.exists() else None
    return (
        f"gangsched {__version__}, Python {platform.python_version()} and numpy {np.__version__}, on {os.cpu_count()} "
        f"cores ({model[1] if model else platform.machine()}).\n"
        f"The run took {sum(os.times()[:4]):.0f} CPU seconds, at a load average of {os.getloadavg()[1]:.1f}."
    )


def markdown(rows: Iterable[Sequence[str]]) -> str:
    head, *body = rows
    lines = [f"| {' | '.join(row)} |" for row in (head, *body)]
    return "\n".join([lines[0], "|---" * len(head) + "|", *lines[1:]])


def rewritten(page: str, parts: Mapping[str, str]) -> str:
    """The page with each part between ``<!-- NAME -->`` and the next ``<!-- end -->``."""
    for name, text in parts.items():
        before, start, rest = page.partition(f"<!-- {name} -->")
        old, end, after = rest.partition("<!-- end -->")
        if not end or "<!--" in old:
            sys.exit(f"{PAGE.name} needs the markers <!-- {name} --> and <!-- end --> around that part")
        page = f"{before}{start}\n\n{text}\n\n{end}{after}"
    return page


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--write", action="store_true", help="rewrite the tables of docs/performance.md")
    options, parts = parser.parse_args(), {}
    with tempfile.TemporaryDirectory() as folder:
        for table in TABLES:
            parts[table.__name__] = markdown(table(Path(folder)))
            print(parts[table.__name__], end="\n\n", flush=True)
    parts["host"] = host()
    print(parts["host"])
    if options.write:
        PAGE.write_text(rewritten(PAGE.read_text(encoding="utf-8"), parts), encoding="utf-8")


if __name__ == "__main__":
    main()
