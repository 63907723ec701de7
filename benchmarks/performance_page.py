"""Measures the tables of docs/reference/performance.md in one run of five to fifteen CPU minutes.

    python -m benchmarks.performance_page [--write]

It prints each table. --write also puts them into the page, between their markers.
The gains of the accelerators go into docs/contribute/accelerators.md instead, since only contributors need them.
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
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from itertools import islice
from pathlib import Path
from statistics import median
from time import process_time
from typing import Any

import numpy as np

from benchmarks import ablation, job_tables, test_busy_run
from benchmarks.engine import device_claims, forking
from benchmarks.inputs import dump_loading, loading, why_cost
from benchmarks.replays import replay_scale
from benchmarks.replays.trace_shapes import tree_trace
from gangsched import Engine, __version__, replay_trace
from gangsched.bench.cases import find
from gangsched.gc_tuning import calm_collector

ROOT = Path(__file__).resolve().parents[1]
PAGE = ROOT / "docs/reference/performance.md"
ACCELERATORS = ROOT / "docs/contribute/accelerators.md"
ROUNDS = 3
Rows = Iterator[Sequence[str]]
"""A table, its heading first."""

CASES = {
    "SchedulingBasic/5000Nodes_10000Pods": "equal",
    "GangScheduling/5000Nodes_3000x3": "gangs of 3",
    "GangScheduling/5000Nodes_9x1000": "gangs of 1,000",
    "CPGGang/5000Nodes_1500x2x3": "trees of 2 × 3",
    "FairGangScheduling/5000Nodes_3000x3": "gangs under DRF",
    "TopologyAwareScheduling/5000Nodes_750x4": "equal gangs in racks",
    "UnlikeGangsInRacks/5000Nodes_500x4": "unlike gangs in 313 busy racks",
    "UnlikeTreesInRacks/5000Nodes_300x2x4": "unlike trees in 313 busy racks",
    "TreeBacklog/512Nodes_200x2x4": "unlike trees that wait for racks under DRF",
    "TopologySpreading/5000Nodes_5000Pods": "spread over zones",
    "DistinctShapes/5000Nodes_2000Pods": "all different",
    "ManyServices/5000Nodes_2000Pods": "200 services with anti-affinity",
    "PreemptionBasic/500Nodes_500Pods": "three victims each",
    "PreemptionGang/500Nodes_50x10": "preempting gangs",
    "Reclaim/500Nodes_50x4": "gangs that reclaim in 32 racks, four victims a pod",
    "Reclaim/2000Nodes_50x4": "the same in 125 racks",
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
    decimals = 1 if cpu >= 0.1 else 2
    return f"{cpu:.{decimals}f}", f"{peak / 1e6:,.0f}"


def as_ratios(runs: Sequence[tuple[str, str]]) -> list[tuple[str, str]]:
    """Divide the CPU seconds of each ``command`` by those of the first, which another table states."""
    measure = float(runs[0][0])
    return [(f"{float(seconds) / measure:.1f}", peak) for seconds, peak in runs]


def cycles(folder: Path) -> Rows:
    yield "Case", "Pods", "CPU µs a pod"
    for case in find(list(CASES)):
        times = []
        for _ in range(ROUNDS):
            trial = case.trial()
            with calm_collector(collect=True):
                times.append(trial.run(None).cpu_seconds)
        yield case.name, CASES[case.name], f"{median(times) * 1e6:,.0f}"


def gains(folder: Path) -> Rows:
    yield "Without", "Case", "Times the CPU"
    for each in ablation.gains():
        yield each.accelerator, each.about, _ratio(ablation.gain(each))


def plugins(folder: Path) -> Rows:
    yield "Pods", "Change", "Times the CPU"
    for each in ablation.COSTS:
        yield each.pods, each.change, _ratio(ablation.cost(each))
    plain, claim = device_claims.costs(ROUNDS, device_claims.KINDS[:2]).values()
    yield "single pods", "one device claim each, cold caches", _ratio(claim / plain)


def _ratio(value: float) -> str:
    return f"{value:.1f}" if value < 9.95 else f"{float(f'{value:.2g}'):,.0f}"


def replays(folder: Path) -> Rows:
    with gzip.open(ROOT / "examples" / "philly-10-days.csv.gz") as table:
        (folder / "philly.csv").write_bytes(b"".join(islice(table, 2001)))
    replay_scale.write_table(folder / "long.csv", 100_000)
    small = ablation.SMALL_JOBS
    job_tables.write_csv(folder / "sizes.csv", job_tables.backlog(600, small, 6400, cpus=True))
    job_tables.write_csv(folder / "queues.csv", job_tables.backlog(300, small, 6400, queues=200))
    job_tables.write_csv(folder / "wide.csv", job_tables.backlog(40, range(800, 3200, 8), 13_000))
    for policy in ("drf", "volcano"):  # compiles the modules
        command(folder, "replay", "queues.csv", "--nodes", "1x8gpu", "--policy", policy, "--until", "1s")
    yield "Jobs", "Nodes", "Policy", "CPU s", "Peak MB"
    for about, name, nodes, policies in (
        ("the first 2,000 of the Philly example", "philly", 64, ("fifo --full-engine", "kube", "volcano")),
        ("100,000 at 70 % load", "long", 64, ("fifo",)),
        ("a backlog of 600 with different CPU requests", "sizes", 16, ("fifo", "kube", "volcano")),
        ("a backlog of 300 over 200 queues", "queues", 16, ("volcano",)),
        ("40 gangs of 100 to 400 pods", "wide", 1024, ("kube",)),
    ):
        for at, policy in enumerate(policies):
            arguments = "--nodes", f"{nodes}x8gpu", "-o", "json", "--policy", *policy.split()
            figures = command(folder, "replay", f"{name}.csv", *arguments)
            yield *(("", "") if at else (about, f"{nodes:,}")), f"`{policy}`", *figures
    yield from _replays_with_options(folder)
    lines = map(json.dumps, test_busy_run.busy_trace(jobs=2000, nodes=48))
    (folder / "busy.jsonl").write_text("\n".join(lines), encoding="utf-8")
    about = "a busy run of 2,000 pods and gangs, with preemption and zonal volumes"
    yield about, "48", "`kube`", *command(folder, "replay", "busy.jsonl", "-o", "json")


def _replays_with_options(folder: Path) -> Rows:
    jobs = job_tables.philly(1000)
    job_tables.write_csv(folder / "plain.csv", jobs)
    job_tables.write_csv(folder / "ranked.csv", job_tables.with_priorities(jobs))
    for name, document in (
        ("preempt.conf", job_tables.PREEMPT),
        ("hierarchy.conf", job_tables.HIERARCHICAL_DRF),
        ("queues.json", {"apiVersion": "v1", "kind": "List", "items": job_tables.departments(jobs)}),
    ):
        (folder / name).write_text(json.dumps(document), encoding="utf-8")
    jobs_and_nodes = "1,000 of the Philly example, of which many wait", "32"
    for policy, arguments in (
        ("`kube`", ("plain.csv",)),
        ("`kube`, with a Score plugin that declares nothing", ("plain.csv", "--plugin", f"{job_tables.__file__}:Pack")),
        ("`kube`, with three priorities", ("ranked.csv",)),
        ("`volcano`", ("plain.csv", "--policy", "volcano")),
        ("`volcano`, with three priorities and `preempt`", ("ranked.csv", "-c", "preempt.conf")),
        (
            "`volcano`, with `drf` and `enableHierarchy`",
            ("plain.csv", "-c", "hierarchy.conf", "--queues", "queues.json"),
        ),
    ):
        yield *jobs_and_nodes, policy, *command(folder, "replay", *arguments, "--nodes", "32x8gpu", "-o", "json")
        jobs_and_nodes = "", ""


def additions(folder: Path) -> Rows:
    jobs = job_tables.philly(2000)
    backlog = job_tables.backlog(job_tables.BACKLOG, ablation.SMALL_JOBS, demand=20_000)
    trees = list(tree_trace(50, nodes=0, widths=(2, 3)))
    yield "Jobs", "Policy", "Change", "Times the CPU"
    for about, table, policy, change, changed in (
        ("a backlog of 5,000", backlog, "fifo", "`--causes`", {"causes": True}),
        ("2,000 of the Philly example", jobs, "kube", "`--causes`", {"causes": True}),
        ("", jobs, "kube", "a [pool](pools.md) of 0 to 32 nodes", {"nodes": None, "pool": "0..32x8gpu"}),
        ("1,000 of the Philly example", jobs[:1000], "fifo", "`at`, with no change", {"at": {"1h": lambda _: None}}),
        ("a backlog of 50 trees", trees, "kube", "`--out`", {"out": folder / "run"}),
    ):
        plain = {"trace": table, "nodes": "32x8gpu", "policy": policy}
        ratios = (_replay_seconds(plain | changed) / _replay_seconds(plain) for _ in range(ROUNDS))
        yield about, f"`{policy}`", change, _ratio(median(ratios))


def _replay_seconds(keywords: Mapping[str, Any]) -> float:
    with calm_collector(collect=True):
        start = process_time()
        replay_trace(**keywords, quiet=True)
        return process_time() - start


def declaration(folder: Path) -> Rows:
    job_tables.write_csv(folder / "busy.csv", job_tables.backlog(300, ablation.WIDE_JOBS, 400))
    yield "Plugin", "CPU s", "Peak MB"
    for about, arguments in (
        ("none", ()),
        ("the guide's Score plugin, with `stateless = True`", ("--plugin", f"{job_tables.__file__}:StatelessPack")),
        ("the same without that line", ("--plugin", f"{job_tables.__file__}:Pack")),
    ):
        yield about, *command(folder, "replay", "busy.csv", *arguments, "--nodes", "32x8gpu", "-o", "json")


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


TABLES = (cycles, replays, additions, declaration, commands, plugins, gains)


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
            sys.exit(f"the page needs the markers <!-- {name} --> and <!-- end --> around that part")
        page = f"{before}{start}\n\n{text}\n\n{end}{after}"
    return page


def report_table(measure: Callable[[], Rows], *, marker: str, description: str | None) -> None:
    """Run a script that measures one table: print it, and put it into the page under ``--write``."""
    parser = argparse.ArgumentParser(description=description, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--write", action="store_true", help="rewrite that table of docs/reference/performance.md")
    asked = parser.parse_args()
    text = markdown(measure())
    print(text)
    if asked.write:
        PAGE.write_text(rewritten(PAGE.read_text(encoding="utf-8"), {marker: text}), encoding="utf-8")


def pages_with(parts: Mapping[str, str]) -> dict[Path, str]:
    """The new text of each page, with the parts that belong in it."""
    for_users = dict(parts)
    for_contributors = {gains.__name__: for_users.pop(gains.__name__)}
    return {
        path: rewritten(path.read_text(encoding="utf-8"), own)
        for path, own in ((PAGE, for_users), (ACCELERATORS, for_contributors))
    }


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--write", action="store_true", help="rewrite the tables of docs/reference/performance.md")
    asked = parser.parse_args()
    parts = {}
    with tempfile.TemporaryDirectory() as folder:
        for table in TABLES:
            parts[table.__name__] = markdown(table(Path(folder)))
            print(parts[table.__name__], end="\n\n", flush=True)
    parts["host"] = host()
    print(parts["host"])
    if asked.write:
        for path, text in pages_with(parts).items():
            path.write_text(text, encoding="utf-8")


if __name__ == "__main__":
    main()
