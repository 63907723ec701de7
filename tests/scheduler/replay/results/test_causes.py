"""Time in line by cause, against worked examples and a brute-force count."""

import csv
import io
import json
import random
from collections import Counter
from itertools import pairwise, permutations, product

import pytest

from gangsched import GangschedError, compare, make_node, make_pod, make_pod_group, make_pods, make_queue, replay_trace
from gangsched.config.policies import POLICIES
from gangsched.replay.job_level.events import reader
from gangsched_framework.durations import DURATION
from gangsched_framework.objects import QUEUE_NAME
from tests import kueue_manifests as kueue
from tests import pool_manifests as pools
from tests.budget import steps
from tests.scheduler.cli.command import gangsched

NO_GROUPS = "GenericWorkload=false,TopologyAwareWorkloadScheduling=false,CompositePodGroup=false"
HALVES = [dict(name=name, submit=0, duration=3600 * (1 + at % 2), gpus=4) for at, name in enumerate("abcd")]
WIDE = dict(name="wide", submit=60, duration=3600, gpus=8)
RACKS = [dict(name=f"n{at}", gpus=8, rack=f"r{at // 2}") for at in range(4)]


def taken(split, key="job_seconds"):
    return {cause: share[key] for cause, share in split.items() if share[key]}


def causes(jobs, nodes="2x8gpu", key="job_seconds", **options):
    return taken(replay_trace(jobs, nodes, causes=True, quiet=True, **options).summary["causes"], key)


def native(tmp_path, *events):
    """A trace of (time, manifests)."""
    lines = [{"gangsched_trace": 1}, *({"t": time, "add": each} for time, objects in events for each in objects)]
    (tmp_path / "t.jsonl").write_text("".join(json.dumps(line) + "\n" for line in lines))
    return tmp_path / "t.jsonl"


def random_jobs(seed, count=14):
    draw = random.Random(seed)
    jobs = []
    for _ in range(count):
        pods, each = draw.choice((1, 1, 2, 3)), draw.choice((1, 2, 3, 4, 8))
        times = dict(submit=draw.randint(0, 400), duration=draw.randint(30, 300))
        jobs.append(dict(**times, pods=pods, gpus=pods * each, queue=draw.choice("ab")))
    return jobs


# --- worked examples --------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("full_engine", [False, True])
def test_a_wide_job_waits_for_capacity_and_then_beside_idle_gpus(full_engine):
    run = replay_trace([*HALVES, WIDE], "2x8gpu", policy="fifo", causes=True, full_engine=full_engine)
    assert taken(run.summary["causes"]) == {"capacity": 3540, "fragmentation": 3600}
    assert taken(run.summary["causes"], "idle_gpu_seconds") == {"fragmentation": 8 * 3600}
    assert run.summary["causes_by_queue"] == {"default": run.summary["causes"]}
    assert "fragmentation 1.0 50% 8.0 enough is free" in " ".join(repr(run).split())


def test_without_the_option_nothing_changes():
    run = replay_trace([*HALVES, WIDE], "2x8gpu", policy="fifo")
    assert (run.causes, "causes" in run.summary, "CAUSE" in repr(run)) == ([], False, False)


def test_no_job_waits():
    run = replay_trace([WIDE], "2x8gpu", causes=True)
    assert (taken(run.summary["causes"]), run.summary["causes_by_queue"], run.causes) == ({}, {}, [])
    assert "No job was queued." in repr(run)


@pytest.mark.quick(only=["kube"])
@pytest.mark.parametrize("policy", POLICIES)
def test_a_full_cluster_is_capacity_under_every_policy(policy):
    found = causes([WIDE | dict(submit=0), WIDE | dict(name="next", duration=9000)], "1x8gpu", policy=policy)
    assert found.pop("capacity") == pytest.approx(3540, abs=2)
    assert found.keys() <= {"order"}
    assert sum(found.values()) <= 10  # a backoff, or the seconds until Volcano's sessions


def test_a_queue_below_its_limit_is_not_blamed_for_the_order():
    limited = {"apiVersion": "scheduling.volcano.sh/v1beta1", "kind": "Queue", "metadata": {"name": "a"}}
    limited["spec"] = {"capability": {"nvidia.com/gpu": 16}}
    jobs = [job | dict(queue="a") for job in (*HALVES, WIDE)]
    found = causes(jobs, queues=[limited], policy="proportion", retry="backoff")
    assert found.keys() == {"capacity", "fragmentation", "order"}  # it fits, and sits out its backoff


def test_gpus_that_no_node_lists_are_no_lack_of_capacity(tmp_path):
    """Something else grants them, so the CPUs decide."""
    fit = {"name": "NodeResourcesFit", "args": {"ignoredResources": [kueue.GPU]}}
    config = {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration"}
    config["profiles"] = [{"pluginConfig": [fit]}]
    halves = [pools.job(name, gpus=1, cpu=20, seconds=100) for name in "abc"]
    nodes = [pools.member(name, pools.pool(gpus=0)) for name in "mn"]
    assert causes(native(tmp_path, (0, [*nodes, *halves])), None, config=config) == {"fragmentation": 100}


@pytest.mark.parametrize("full_engine", [False, True])
def test_many_jobs_that_fit_one_gpu_are_blamed_for_it_once(full_engine):
    small = [dict(submit=2, duration=1, gpus=1, queue="ab"[at > 0]) for at in range(4)]
    jobs = [dict(submit=0, duration=102, gpus=7), dict(submit=1, duration=1, gpus=8), *small]
    options = dict(policy="strict-fifo", until=102, full_engine=full_engine)
    summary = replay_trace(jobs, "1x8gpu", causes=True, **options).summary
    assert taken(summary["causes"]) == {"capacity": 101, "order": 400}
    assert taken(summary["causes"], "idle_gpu_seconds") == {"capacity": 1, "order": 100}
    assert [summary["causes_by_queue"][queue]["order"]["idle_gpu_seconds"] for queue in "ab"] == [25, 75]


@pytest.mark.parametrize("full_engine", [False, True])
def test_gpus_of_another_model_are_neither_capacity_nor_wanted(full_engine):
    nodes = [dict(name="a", gpus=8, model="A100"), dict(name="v", gpus=8, model="V100")]
    jobs = [dict(submit=0, duration=100, gpus=gpus, gpu_spec="A100") for gpus in (6, 4)]
    options = dict(policy="fifo", full_engine=full_engine)
    assert causes(jobs, nodes, **options) == {"capacity": 100}
    assert causes(jobs, nodes, "idle_gpu_seconds", **options) == {"capacity": 200}


@pytest.mark.quick(only=["fifo"])
@pytest.mark.parametrize("policy", ["fifo", "kube", "volcano"])
def test_a_job_that_fits_only_across_racks(policy):
    jobs = [dict(submit=0, duration=time, gpus=8) for time in (1000, 100, 1000, 100)]
    jobs.append(dict(submit=200, duration=10, gpus=16, topology="rack"))
    nodes = [node | {"rack": f"r{at % 2}"} for at, node in enumerate(RACKS)]
    for racks in (RACKS, nodes):  # whichever nodes the policy picks, one layout leaves a free node in each rack
        if found := causes(jobs, racks, policy=policy).get("topology"):
            break
    assert found == pytest.approx(800, abs=2)


@pytest.mark.parametrize("options", [{}, {"feature_gates": NO_GROUPS}, {"pod_per_gpu": True}])
def test_the_time_after_an_eviction_has_causes_too(options):
    jobs = [WIDE | dict(submit=0, duration=7200, priority=0), WIDE | dict(name="urgent", priority=9)]
    run = replay_trace(jobs, "1x8gpu", retry="on-release", causes=True, quiet=True, **options)
    assert taken(run.summary["causes"]) == taken(run.summary["causes"], "after_eviction_seconds") == {"capacity": 3600}
    assert "After evictions and failures: 1.0 job hours (100%)" in repr(run)


def test_a_node_that_is_down_is_no_capacity():
    outage = [dict(node="node-1", down=100, up=400)]
    assert causes([WIDE], "1x8gpu", policy="fifo", failures=outage) == {"capacity": 300}
    assert causes([WIDE], "1x8gpu", "idle_gpu_seconds", policy="fifo", failures=outage) == {}


def test_a_job_without_a_gang_lacks_only_its_other_pods():
    jobs = [dict(submit=0, duration=100, gpus=4), dict(submit=0, duration=100, gpus=8, pods=4)]
    assert causes(jobs, "1x8gpu", gangs="none") == {"capacity": 100}
    assert causes(jobs, "1x8gpu", "idle_gpu_seconds", gangs="none") == {}


def test_an_elastic_job_lacks_only_its_minimum():
    jobs = [*HALVES, WIDE | dict(gpus=32, pods=4, minimum=1)]
    assert causes(jobs, policy="fifo") == {"capacity": 3540, "fragmentation": 3600}


@pytest.mark.parametrize("gangs", ["tree", "flat"])
def test_roles_that_each_fit_must_fit_together(gangs):
    nodes = [dict(name=name, gpus=gpus) for name, gpus in dict(a=8, b=2, c=2).items()]
    roles = [
        dict(name="job", role=role, submit=0, duration=9, gpus=gpus, pods=1) for role, gpus in (("x", 6), ("y", 3))
    ]
    jobs = [*roles, dict(name="last", role="", submit=100, duration=0, gpus=1, pods=1)]
    assert causes(jobs, nodes, policy="fifo", gangs=gangs) == {"fragmentation": 100}


def test_parts_of_gpus_that_are_split_over_devices():
    jobs = [dict(submit=0, duration=100, gpus=1, gpu_milli=600) for _ in range(3)]
    options = dict(policy="fifo", plugins=["GPUSharing"])
    assert causes(jobs, "1x2gpu", **options) == {"fragmentation": 100}
    assert causes(jobs, "1x2gpu", "idle_gpu_seconds", **options) == {"fragmentation": 60}


@pytest.mark.parametrize(
    "options", [{"policy": "proportion"}, {"policy": "proportion", "retry": "backoff"}, {"policy": "volcano"}]
)
def test_a_queue_at_its_limit_after_a_refusal_for_lack_of_room(options):
    limited = {"apiVersion": "scheduling.volcano.sh/v1beta1", "kind": "Queue", "metadata": {"name": "a"}}
    limited["spec"] = {"weight": 1, "capability": {kueue.GPU: 8}}
    jobs = [dict(submit=0, duration=time, gpus=8, queue=queue) for time, queue in ((1000, "a"), (100, "b"))]
    found = causes([*jobs, dict(submit=10, duration=1, gpus=8, queue="a")], queues=[limited], **options)
    assert (found["capacity"], found["queue"]) == pytest.approx((90, 900), abs=2)


def test_a_filter_of_your_own_is_other():
    class Never:
        def filter(self, state, pod, node):
            from gangsched_framework.api import unschedulable

            return unschedulable("no") if pod.name.startswith("job-000001") else None

    assert causes([WIDE, WIDE | dict(submit=100, duration=0)], policy="fifo", plugins=[Never]) == {"other": 40}


@pytest.mark.parametrize(
    "strategy, expected", [("BestEffortFIFO", {"queue": 99}), ("StrictFIFO", {"queue": 99, "order": 98})]
)
def test_kueue_holds_a_job_by_quota_or_behind_an_earlier_one(tmp_path, strategy, expected):
    cluster = [kueue.flavor(), kueue.node(), *kueue.queue("lab", 8, queueingStrategy=strategy)]
    jobs = [
        kueue.job(name, "lab", 1, gpus, seconds=time) for name, gpus, time in (("a", 4, 100), ("b", 6, 9), ("c", 2, 9))
    ]
    assert causes(native(tmp_path, (0, cluster), *enumerate([job] for job in jobs)), None, policy="kueue") == expected


def test_a_job_backs_off_in_kueue_and_then_waits_for_quota(tmp_path):
    ready = kueue.configuration(waitForPodsReady={"timeout": "10s", "blockAdmission": False})
    cluster = [ready, kueue.flavor(), kueue.node(), *kueue.queue("lab", 8)]
    slow, other = (kueue.job(name, "lab", 1, 8, seconds=100) for name in ("slow", "other"))
    beside_nobody = {"topologyKey": "pool", "labelSelector": {"matchLabels": {"app": "absent"}}}
    affinity = {"podAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [beside_nobody]}}
    slow["spec"]["template"]["spec"]["affinity"] = affinity
    found = causes(native(tmp_path, (0, [*cluster, slow]), (10, [other])), None, policy="kueue", until=110)
    assert found == {"other": 10, "order": 60, "queue": 40}


def test_an_admitted_pod_may_use_only_the_nodes_of_its_flavor(tmp_path):
    cluster = [kueue.flavor(), kueue.node("a", 8), kueue.node("b", 8, pool="b"), *kueue.queue("lab", 16)]
    jobs = [kueue.job(name, "lab", 1, 8, seconds=100) for name in "xy"]
    assert causes(native(tmp_path, (0, cluster + jobs)), None, policy="kueue") == {"capacity": 100}


@pytest.mark.parametrize(
    "asked", [dict(required_topology=kueue.RACK), dict(slice_required_topology=kueue.RACK, slice_size=2)]
)
def test_kueue_finds_no_rack(tmp_path, asked):
    hosts = [kueue.host(name) for name in ("b-r1-1", "b-r1-2", "b-r2-3")]
    cluster = [kueue.topology(), kueue.placing_flavor(), *hosts, *kueue.queue("lab", 99)]
    first = kueue.job("first", "lab", 1, 4, seconds=100)
    first["spec"]["template"]["spec"]["nodeSelector"] = {kueue.RACK: "r1"}
    pair = kueue.asking(kueue.job("pair", "lab", 2, 4, seconds=5), **asked)
    trace = native(tmp_path, (0, [*cluster, first]), (10, [pair]))
    assert causes(trace, None, policy="kueue") == {"topology": 2 * 90}  # each of its pods is a job
    assert causes(trace, None, "idle_gpu_seconds", policy="kueue") == {"topology": 8 * 90}


def test_suspended_pods_and_a_resource_quota(tmp_path):
    quota = {"apiVersion": "v1", "kind": "ResourceQuota", "metadata": {"name": "q"}}
    quota["spec"] = {"hard": {f"requests.{kueue.GPU}": "8"}}
    jobs = [kueue.job(name, "", 1, 8, seconds=50, suspend=name == "z") for name in "xyz"]
    for job in jobs:
        job["metadata"]["labels"] = {}
    assert causes(native(tmp_path, (0, [kueue.node(), quota, *jobs])), None) == {"queue": 50, "other": 100}


def test_centuries_in_line_add_up_exactly():
    jobs = [dict(submit=0, duration=2 * 10**9, gpus=8) for _ in range(7)]
    assert causes(jobs, "1x8gpu", policy="fifo") == {"capacity": 21 * 2 * 10**9}


# --- checks that need no trust in the code ----------------------------------------------------------------------------


def by_brute_force(run, racks):
    """Job seconds and idle GPU seconds from the public tables. ``held`` is any cause of a job that fits."""
    in_line, idle = Counter(), Counter()
    moments = {pod[name] for pod in run.pods for name in ("created", "bound", "finished", "deleted")} - {None}
    for now, until in pairwise(sorted({*moments, run.summary["end_seconds"]})):
        free = dict.fromkeys((node["name"] for node in RACKS), 8)
        bound = [pod for pod in run.pods if pod["bound"] is not None and pod["bound"] <= now]
        running = [pod for pod in bound if now < (pod["finished"] or pod["deleted"])]
        for pod in running:
            free[pod["node"]] -= pod["gpus"]
        wanted = Counter()
        for job in run.jobs:
            if job["created"] <= now < (job["finished"] or until) and all(pod["job"] != job["job"] for pod in running):
                each = job["gpus"] / job["pods"]
                tries = map(Counter, product(free, repeat=job["pods"]))
                ways = [way for way in tries if all(count * each <= free[node] for node, count in way.items())]
                in_one_rack = any(len({int(node[1]) // 2 for node in way}) == 1 for way in ways)
                cause = "held" if in_one_rack or (ways and not racks) else "topology" if ways else "fragmentation"
                cause = "capacity" if job["gpus"] > sum(free.values()) else cause
                in_line[cause] += until - now
                wanted[cause] += job["gpus"]
        left = sum(free.values())
        for cause in ("held", "topology", "fragmentation", "capacity"):
            idle[cause] += min(left, wanted[cause]) * (until - now)
            left -= min(left, wanted[cause])
    return +in_line, +idle


@pytest.mark.quick(only=["1-fifo-False"])
@pytest.mark.parametrize(
    "policy, racks",
    [
        *product(("fifo", "easy", "kube", "volcano"), (False, True)),
        ("kueue", False),
        ("proportion", False),
        ("conservative", False),
    ],
)
@pytest.mark.parametrize("traces", [steps(1, 3)])
def test_random_traces_against_brute_force(policy, racks, traces):
    for seed in range(traces):
        options = dict(policy=policy, topology="rack" if racks else None, quiet=True)
        run = replay_trace(random_jobs(seed), RACKS, causes=True, **options)
        for key, expected in zip(("job_seconds", "idle_gpu_seconds"), by_brute_force(run, racks), strict=True):
            found = Counter(taken(run.summary["causes"], key))
            found["held"] = found.pop("queue", 0) + found.pop("order", 0)
            assert +found == pytest.approx(expected, abs=0.01)
        assert (
            run.summary["decisions_hash"] == replay_trace(random_jobs(seed), RACKS, **options).summary["decisions_hash"]
        )


@pytest.mark.quick(only=["kueue"])
@pytest.mark.parametrize("policy", POLICIES)
def test_the_causes_add_up_to_the_time_in_line(policy):
    jobs = [job | {"priority": at % 3} for at, job in enumerate(random_jobs(7))]
    run = replay_trace(jobs, "3x8gpu", policy=policy, mtbf=900, repair=50, checkpoint=20, causes=True, quiet=True)
    whole, by_queue = run.summary["causes"], run.summary["causes_by_queue"]
    assert not whole["other"]["job_seconds"]
    for queue, split in by_queue.items():
        own = [job for job in run.jobs if job["queue"] == queue]
        assert sum(taken(split).values()) == pytest.approx(sum(job["queued"] for job in own))
        first_waits = sum(job["wait"] for job in own)
        assert sum(taken(split, "after_eviction_seconds").values()) == pytest.approx(
            sum(job["queued"] for job in own) - first_waits
        )
    for cause, key in product(whole, ("job_seconds", "idle_gpu_seconds")):
        assert sum(split[cause][key] for split in by_queue.values()) == pytest.approx(whole[cause][key], abs=0.01)
        assert sum(row[key] for row in run.causes if row["cause"] == cause) == pytest.approx(whole[cause][key], abs=0.5)
    assert sum(taken(whole, "idle_gpu_seconds").values()) <= run.summary["gpu_seconds"]["idle"] + 0.01


@pytest.mark.quick(only=["easy"])
@pytest.mark.parametrize("policy", ["fifo", "strict-fifo", "sjf", "easy", "drf"])
def test_both_paths_agree(policy):
    draw = random.Random(3)
    jobs = [
        job | dict(pods="", gpus=draw.choice((1, 4, 6, 12)), cpus=draw.randint(1, 90)) for job in random_jobs(3, 25)
    ]
    fast, full = (replay_trace(jobs, "3x8gpu", policy=policy, causes=True, full_engine=each) for each in (False, True))
    assert (fast.summary["path"], full.summary["path"]) == ("job-level", "engine")
    assert fast.figures.causes.document() == full.figures.causes.document()
    assert fast.causes == full.causes


@pytest.mark.parametrize("seed", range(3))
def test_one_pod_for_each_gpu_never_fragments_and_fifo_keeps_no_order(seed):
    jobs = [job | {"pods": ""} for job in random_jobs(seed, 30)]
    assert causes(jobs, "3x8gpu", policy="easy", pod_per_gpu=True).keys() == {"capacity", "order"}
    assert causes(jobs, "3x8gpu", policy="fifo").keys() == {"capacity", "fragmentation"}


def test_a_shape_that_waits_again_much_later():
    between = [dict(submit=10_000 + 2 * at, duration=1, gpus=1) for at in range(1100)]
    again = [job | {"submit": job["submit"] + 20_000} for job in (*HALVES, WIDE)]
    assert causes([*HALVES, WIDE, *between, *again], policy="fifo") == {"capacity": 7080, "fragmentation": 7200}


# --- folders and comparisons ------------------------------------------------------------------------------------------


def test_the_idle_gpus_of_a_queue_depend_on_neither_the_path_nor_the_order_of_the_nodes(monkeypatch):
    """Two gangs wait beside one idle node, and each may also use a busy node of its own."""
    monkeypatch.setattr(reader, "FEWEST_JOBS", 1)
    node = {name: make_node(name).capacity(gpu=8, pods=9) for name in ("shared", "a", "b")}
    nodes = [node["shared"].label("a", "yes").label("b", "yes").obj()]
    busy, gangs = [], []
    for team in "ab":
        nodes.append(node[team].label(team, "yes").label("own", team).obj())
        busy.append(make_pod(team).requests(gpu=8).node_selector("own", team).annotation(DURATION, "100s").obj())
        gangs.append(make_pod_group(team).min_count(2).annotation(QUEUE_NAME, team).annotation(DURATION, "10s").obj())
        gangs += make_pods(2, team).in_group(team).requests(gpu=8).node_selector(team, "yes").obj()

    splits = set()
    for listed, path in product(permutations(nodes), ("job-level", "engine")):
        cluster = [*listed, make_queue("a").obj(), make_queue("b").obj()]
        events = [{"gangsched_trace": 1}, {"t": 0, "add": cluster}, {"t": 0, "add": busy}, {"t": 1, "add": gangs}]
        summary = replay_trace(events, policy="drf", causes=True, quiet=True, full_engine=path == "engine").summary
        assert summary["path"] == path
        splits.add(tuple(summary["causes_by_queue"][team]["capacity"]["idle_gpu_seconds"] for team in "ab"))
    assert [sum(split) for split in splits] == [8 * 99 + 8 * 10]


def test_a_run_folder_keeps_them_and_one_without_them_opens(tmp_path):
    run = replay_trace([*HALVES, WIDE], "2x8gpu", policy="fifo", causes=True, out=tmp_path / "new")
    replay_trace([*HALVES, WIDE], "2x8gpu", policy="fifo", out=tmp_path / "old")
    result = compare(runs={"new": tmp_path / "new", "old": tmp_path / "old"})
    assert [each.cause_bins for each in result.runs] == [run.causes, []]
    assert len({row["start"] for row in run.causes}) == 1785  # 7,140 s in bins of 4 s
    hours_of_fragmentation = [line.split()[1:] for line in result.text(wide=True).splitlines() if "  frag" in line]
    assert hours_of_fragmentation == [["1.0", "-"], ["8.0", "-"]]  # of the jobs, and of the idle GPUs
    assert "old has no causes" in gangsched("compare", str(tmp_path / "old"), "--causes").stderr

    (tmp_path / "new/causes.csv").write_text("start,end,cause,job_seconds,idle_gpu_seconds\n0,,order,1,1\n")
    with pytest.raises(GangschedError, match=r"causes\.csv:2: end: found ''"):
        compare(runs=[tmp_path / "new"])
    replay_trace([*HALVES, WIDE], "2x8gpu", policy="fifo", out=tmp_path / "new")
    assert not (tmp_path / "new/causes.csv").exists()


def test_compare_has_them_in_json_and_csv(tmp_path):
    (tmp_path / "jobs.csv").write_text("submit,duration,gpus,queue\n0,100,8,a\n0,100,8,b\n")
    line = ("compare", str(tmp_path / "jobs.csv"), "--nodes", "1x8gpu", "--policy", "fifo", "--causes", "--by", "queue")
    (run,) = json.loads(gangsched(*line, "-o", "json").stdout)["runs"]
    assert taken(run["causes"]) == taken(run["causes_by_queue"]["b"]) == {"capacity": 100}
    rows = csv.DictReader(io.StringIO(gangsched(*line, "-o", "csv").stdout))
    assert [(row["value"], row["causes.capacity.job_seconds"]) for row in rows] == [
        ("", "100"),
        ("a", ""),
        ("b", "100"),
    ]
