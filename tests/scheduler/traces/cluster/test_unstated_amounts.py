"""CPUs and memory that a node table does not state limit no job, and appear in no figure."""

import csv
import json

import pytest

from gangsched import Engine, GangschedError, engine_at, make_pod_group, make_pods, replay_trace
from gangsched.traces.cluster.nodes import nodes_from_rows
from tests.scheduler.cli.command import gangsched, gangsched_json

NODE = {"name": "n1", "gpus": 8}
LARGE = {"submit": 0, "duration": 100, "gpus": 4, "cpu": 400, "memory": "40Ti"}
JOBS = [LARGE | {"queue": "a"}, LARGE | {"queue": "b"}]


def starts(run):
    return [job["placed"] for job in run.whole_jobs]


@pytest.mark.parametrize("policy", ["fifo", "kube", "proportion", "kueue"])
def test_they_limit_no_job_and_have_no_utilisation(policy):
    run = replay_trace(JOBS, [NODE], policy=policy, quiet=True)
    assert starts(run) == [0, 0]
    assert run.summary["utilisation"] == {"nvidia.com/gpu": 1}


@pytest.mark.parametrize(("stated", "name"), [({"cpu": 400}, "cpu"), ({"memory": "40Ti"}, "memory")])
def test_a_stated_amount_limits_and_has_a_utilisation(stated, name):
    run = replay_trace(JOBS, [NODE | stated], policy="fifo", quiet=True)
    assert starts(run) == [0, 100]
    assert run.summary["utilisation"] == {name: 1, "nvidia.com/gpu": 0.5}


def test_one_empty_cell_leaves_the_clusters_total_unknown():
    nodes = [NODE | {"memory": None}, NODE | {"name": "small", "memory": "1Gi"}]
    run = replay_trace(JOBS, nodes, policy="fifo", quiet=True)
    assert set(run.bindings.values()) == {"n1"}
    assert "memory" not in run.summary["utilisation"]
    assert any("the table gives no memory for 1 node" in each for each in run.figures.warnings)


def test_sinfo_states_no_memory_with_1(tmp_path):
    (tmp_path / "nodes.txt").write_text("NODELIST|CPUS|MEMORY|GRES\nn1|800|1|gpu:8\n")
    run = replay_trace(JOBS, tmp_path / "nodes.txt", policy="fifo", quiet=True)
    assert (starts(run), list(run.summary["utilisation"])) == ([0, 0], ["cpu", "nvidia.com/gpu"])


def test_the_summary_says_why_its_main_resource_has_no_utilisation():
    run = replay_trace([LARGE | {"gpus": 0}], [NODE], quiet=True)
    assert "- (not every node states its amount)" in str(run)


def test_a_run_folder_has_no_capacity_of_them_and_opens(tmp_path):
    nodes = [NODE, NODE | {"name": "n2"}]
    failures = [{"node": "n2", "down": 10, "up": 20}]
    replay_trace(JOBS, nodes, failures=failures, out=tmp_path / "run", quiet=True)
    rows = csv.DictReader((tmp_path / "run" / "capacity.csv").read_text().splitlines())
    assert [(row["gpus"], row["cpus"]) for row in rows] == [("16", "0"), ("8", "0"), ("16", "0")]
    assert gangsched("compare", str(tmp_path / "run"), str(tmp_path / "run")).exit_code == 0


def test_the_nodes_that_jobs_wait_for_are_not_compared_with_unstated_cpus():
    nodes = [{"name": "a", "gpus": 0, "cpu": 4, "partition": "p"}, {"name": "b", "gpus": 8, "partition": "q"}]
    jobs = [{"submit": 0, "duration": 600, "cpu": 4, "partition": "p"}] * 2

    def wanted(nodes):
        return "wanted" in json.dumps(replay_trace(jobs, nodes, causes=True, quiet=True).summary)

    assert wanted([nodes[0], nodes[1] | {"cpu": 4}])
    assert not wanted(nodes)


@pytest.mark.parametrize("policy", ["hdrf", "proportion", "volcano"])
def test_the_shares_have_no_total_of_them_even_after_a_checkpoint(policy, tmp_path):
    engine_at([*JOBS, LARGE | {"gpus": 0, "queue": "c"}], "10s", [NODE], policy=policy, quiet=True).save(tmp_path / "e")
    shares = Engine.load(tmp_path / "e").shares()
    derived = [shares.total, *(queue.real_capability for queue in shares.queues), *(r.offered for r in shares.rounds)]
    assert {name for amounts in derived for name in amounts} <= {"nvidia.com/gpu", "pods"}
    assert {job.dominant for job in shares.jobs} <= {"nvidia.com/gpu", "pods", ""}
    assert [queue.allocated["cpu"] for queue in shares.queues if queue.pods] == [400] * 3


def test_neither_kueues_quotas_nor_a_remedy_show_them(tmp_path):
    (tmp_path / "nodes.csv").write_text("name,gpus\nn1,8\n")
    container = {"name": "main", "image": "app", "resources": {"limits": {"nvidia.com/gpu": 8, "cpu": 400}}}
    pods = [
        {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": {"containers": [container]}}
        for name in "ab"
    ]
    (tmp_path / "pods.json").write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": pods}))
    cluster = ("-f", tmp_path / "pods.json", "--nodes", tmp_path / "nodes.csv")
    (queue,) = gangsched_json("top", "queues", *cluster, "--policy", "kueue")["clusterQueues"]
    assert [quota["resource"] for quota in queue["quotas"]] == ["nvidia.com/gpu"]
    assert "add 1 node like n1 (8 GPUs)" in gangsched("why", "pod/b", *cluster).stdout


@pytest.mark.slow
@pytest.mark.parametrize("policy", ["easy", "proportion", "volcano", "kueue"])
def test_their_sum_over_many_nodes_may_exceed_64_bits(policy):
    run = replay_trace(JOBS, [NODE | {"count": 9000}], policy=policy, quiet=True)
    assert run.summary["gangs"]["placed"] == 2


def test_a_shape_may_name_its_gpus_as_a_node_does():
    assert starts(replay_trace([{"submit": 0, "duration": 1, "gpus": 800}], "1xgpu=800", quiet=True)) == [0]
    with pytest.raises(GangschedError, match="gpu twice"):
        replay_trace(JOBS, "1x8gpu,gpu=8")


def test_the_advice_on_a_bare_amount_of_memory_works_for_a_node_table():
    with pytest.raises(GangschedError, match=r"or call the column memory_gib or memory_mib\)"):
        nodes_from_rows([NODE | {"Memory": 257_000}], print)
    (node,) = nodes_from_rows([NODE | {"memory_mib": 257_000}], print)
    assert node.allocatable.memory == 257_000 * 2**20


def test_the_quotas_of_many_such_nodes_stay_quantities():
    run = replay_trace(JOBS, [{"name": f"n{at}", "gpus": 8} for at in range(8200)], policy="kueue", quiet=True)
    assert starts(run) == [0, 0]


def test_a_node_that_why_adds_has_what_the_job_needs():
    engine = Engine()
    pods = make_pods(2, "g").requests(gpu=8, cpu=3).in_group("g").obj()
    engine.apply(nodes_from_rows([NODE], print), make_pod_group("g").min_count(2).obj(), pods)
    engine.run()

    remedy = next(each for each in engine.why("g").remedies if each.kind == "add-nodes")

    (added,) = remedy.change.document()["add"]
    assert added["status"]["allocatable"].keys() == {"cpu", "nvidia.com/gpu", "pods"}
    assert added["status"]["allocatable"]["cpu"] == "3"
