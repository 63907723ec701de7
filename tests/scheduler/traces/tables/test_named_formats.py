"""Each named format, with rows written for these tests after the format's own documentation."""

import json

import pytest

from gangsched import GangschedError, replay_trace
from gangsched.traces.tables import slurm

DAY = "2024-03-01"
OPENB = """name,cpu_milli,memory_mib,num_gpu,gpu_milli,gpu_spec,qos,pod_phase,creation_time,deletion_time,scheduled_time
a,4000,8192,1,460,T4|P100,LS,Running,3,50,10
b,4000,8192,1,1000,,LS,Pending,4,50,
"""


def attempt(start, end, *gpus):
    detail = [{"ip": "m1", "gpus": ["gpu"] * count} for count in gpus]
    return {"start_time": f"{DAY} {start}", "end_time": end and f"{DAY} {end}", "detail": detail}


PHILLY_LOG = [
    {"jobid": "a", "vc": "v", "submitted_time": f"{DAY} 10:00:00", "attempts": attempts}
    for attempts in (
        [attempt("10:01:00", "10:02:00", 8), attempt("10:05:00", "10:05:30", 4, 4)],
        [],
        [attempt("10:01:00", None, 1)],
    )
]

# format: (text, [(name, queue, created, duration, pods, gpus)], rows left out)
CASES = {
    "sacct": (
        f"""JobID|JobName|Account|Submit|Start|Elapsed|Timelimit|AllocTRES|State
7_1|"odd, name|ml|{DAY}T10:00:00|{DAY}T10:00:05|1-00:00:01|UNLIMITED|cpu=8,gres/gpu:a100=4,gres/gpu=4,node=2|FAILED
7_1.batch|batch|ml|{DAY}T10:00:05|{DAY}T10:00:05|1-00:00:01||cpu=4,gres/gpu=2,node=1|FAILED
8|b|bio|{DAY}T10:01:00|None|00:00:00|01:00:00||CANCELLED by 1
9|c|bio|{DAY}T10:02:00|{DAY}T10:02:00|02:30|Partition_Limit|cpu=1,gres/gpumem=9,mem=1.50G,node=1|COMPLETED
10|d|bio|{DAY}T10:03:00|{DAY}T10:03:00|00:00:09|01:00:00|cpu=1,node=1|RUNNING
""",
        [("7_1", "ml", 0, 86_401, 2, 4), ("9", "bio", 120, 150, 1, 0), ("10", "bio", 180, 9, 1, 0)],
        {"job steps": 1, "never started": 1},
    ),
    "swf": (
        """; Version: 2.2
; MaxProcs: 256
 1  0 5 100 200 -1 -1 200 300 -1 1 1 1 -1  2 -1 -1 -1
 1  0 5  40 200 -1 -1 200 300 -1 2 1 1 -1  2 -1 -1 -1
 2  7 5  -1  -1 -1 -1   8 300 -1 5 1 1 -1  2 -1 -1 -1
 3  9 0  20  -1 -1 -1   8  -1 -1 0 1 1 -1 -1 -1 -1 -1
""",
        [("1", "2", 0, 100, 1, 0), ("3", "default", 9, 20, 1, 0)],
        {"partial executions": 1, "never started": 1},
    ),
    "philly-log": (
        json.dumps(PHILLY_LOG, indent=4),
        [("a", "v", 0, 90, 2, 8)],
        {"never started": 1, "still running": 1},
    ),
    "helios": (
        "job_id,user,vc,gpu_num,cpu_num,node_num,state,submit_time,start_time,end_time,duration,queue\n"
        f"1,u,vcA,16,32,2,FAILED,{DAY} 10:00:00,{DAY} 10:00:07,{DAY} 10:01:07,60,7\n",
        [("1", "vcA", 0, 60, 2, 16)],
        {},
    ),
    "acme": (
        "job_id,node_num,gpu_num,cpu_num,mem_per_pod_GB,type,submit_time,start_time,end_time,duration,queue\n"
        f"a,4,32,480,1000,SFT,{DAY} 10:00:00+00:00,{DAY} 10:00:10+00:00,{DAY} 10:00:30+00:00,30,10.0\n",
        [("a", "SFT", 0, 20, 4, 32)],
        {},
    ),
    "openb": (OPENB, [("a", "default", 3, 40, 1, 1)], {"never started": 1}),
    "spot-gpu": (
        "job_name,organization,gpu_model,cpu_request,gpu_request,worker_num,submit_time,duration,job_type\n"
        "1,13,A10,15,2,3,0,50,Spot\n2,13,A10,4,0.5,1,5,60,HP\n",
        [("1", "13", 0, 50, 3, 6), ("2", "13", 5, 60, 1, 1)],
        {},
    ),
    "dlrm": (
        "instance_sn,app_name,cpu_request,gpu_request,memory_request,creation_time,scheduled_time,deletion_time\n"
        "i0,app_0,12,1,120.0,,,70.0\ni1,app_0,64,0,320.0,5.0,6.0,\n",
        [("i0", "app_0", 0, 70, 1, 1), ("i1", "app_0", 5, None, 1, 0)],
        {},
    ),
}


def saved(folder, text, name="trace"):
    (folder / name).write_text(text, encoding="utf-8")
    return folder / name


@pytest.mark.parametrize("name", CASES)
def test_a_format_is_detected_and_runs_on_its_default_nodes(tmp_path, name):
    text, jobs, left_out = CASES[name]
    run = replay_trace(saved(tmp_path, text), check=True)
    assert (run.summary["trace"]["format"], run.summary["trace"]["left_out"]) == (name, left_out)
    columns = ("name", "queue", "created", "duration", "pods", "gpus")
    assert [tuple(job[column] for column in columns) for job in run.jobs] == jobs
    assert {job["wait"] for job in run.jobs} == {0}


def test_a_job_of_more_cpus_than_a_node_has_spans_nodes(tmp_path):
    job = replay_trace(saved(tmp_path, CASES["swf"][0]), "4xcpu=64", check=True).jobs[0]
    assert (job["pods"], job["finished"]) == (4, 100)


@pytest.mark.parametrize("text, mib", [("2G", 2048), ("100Mc", 800), ("1Gn", 2048), ("cpu=8,mem=1.50G", 1536)])
def test_slurm_memory_is_that_of_the_whole_job(text, mib):
    cells = {"cpu": "8", "pods": "2", "memory": text}
    slurm.adapt({}, cells)
    assert cells["memory"] == f"{mib * 2**20}B"


def test_a_cut_job_log_is_refused(tmp_path):
    with pytest.raises(GangschedError, match="broken or cut JSON"):
        replay_trace(saved(tmp_path, json.dumps(PHILLY_LOG)[:-1]))


@pytest.mark.parametrize(
    "nodes",
    [
        "sn,cpu_milli,memory_mib,gpu,model\n0,64000,262144,8,V100\n1,8000,16384,2,T4\nTotal,72000,278528,10,\n",
        "gpu_model;gpu_capacity_num;cpu_num;node_name\nV100;8;64;0\nT4;2;8;1\n",
    ],
)
def test_a_pod_gets_the_gpu_model_it_asks_for_from_a_node_list(tmp_path, nodes):
    run = replay_trace(saved(tmp_path, OPENB), saved(tmp_path, nodes, "nodes"), until=5)
    ledger = run.figures.result.ledger
    assert run.bindings == {"default/job-000001-0": "1"}
    assert (ledger.capacity["cpu"], ledger.capacity["nvidia.com/gpu"]) == (72_000, 10)
    assert ledger.pods["default/job-000001-0"].pod.annotations["gangsched.dev/gpu-milli"] == "460"


# [(pods, gpus)] of the jobs
SACCT = {
    "steps without JobID": ("User|AllocTRES", "u|gres/gpu=2,node=1", "|gres/gpu=2,node=1", [(1, 2)]),
    "steps without JobID and TRES": ("Partition|NCPUS", "p|2", "|2", [(1, 0)]),
    "ids as floats": ("JobID|Partition|AllocCPUS", "1.0|p|2", "1.0|NA|2", "1.1||2", [(1, 0)]),
    "steps by name": ("JobName|AllocCPUS", "a|2", "batch|2", [(1, 0)]),
    "an added GPU column": ("JobID|AllocCPUS|num_gpus", "1|2|4", "1.0|2|4", [(1, 4)]),
    "an added GPU column and NCPUS": ("JobID|NCPUS|NGPUs", "1|2|4", "1.batch|2|4", [(1, 4)]),
    "GRES per node": ("JobID|NNodes|ReqGRES", "1|4|gpu:2", "2|2.0|PER_NODE:gpu:v100:3", [(4, 8), (2, 6)]),
    "GRES per job": ("NNodes|AllocGRES|ReqGRES", "2|7696487:6|", "2||PER_JOB:gpu:4", [(2, 6), (2, 4)]),
    "a bar before an empty last cell": ("JobName|ReqGRES|NTasks", "a|b|gpu:2|", "c|gpu:1|", [(1, 2), (1, 1)]),
}


def sacct(folder, header, *rows):
    return saved(folder, f"Submit|Elapsed|{header}\n" + "".join(f"{DAY}T10:00:00|00:01:00|{row}\n" for row in rows))


@pytest.mark.parametrize("case", SACCT)
def test_sacct_with_other_fields_gives_each_job_once_with_all_its_gpus(tmp_path, case):
    *lines, sizes = SACCT[case]
    assert [(job["pods"], job["gpus"]) for job in replay_trace(sacct(tmp_path, *lines), "4x8gpu").jobs] == sizes


@pytest.mark.parametrize(
    "row, cause", [("a|x|y|gpu:1", "in one of JobName, Constraints"), ("a|x|PER_TASK:gpu:1", "ReqGRES: .*PER_TASK")]
)
def test_a_sacct_row_with_several_readings_names_the_cause(tmp_path, row, cause):
    with pytest.raises(GangschedError, match=f":2: .*{cause}"):
        replay_trace(sacct(tmp_path, "JobName|Constraints|ReqGRES", row))


def test_memory_per_cpu_counts_when_pandas_made_the_cpus_a_float():
    cells = {"cpu": "4.0", "memory": "1Gc"}
    slurm.adapt({}, cells)
    assert cells["memory"] == f"{4 * 2**30}B"


def test_a_named_format_lists_the_fields_that_it_leaves_unread(tmp_path, capsys):
    replay_trace(sacct(tmp_path, "JobID|AllocCPUS|gpus_per_node|State", "1|2|8|COMPLETED"), "1x8gpu")
    assert "this format does not read the columns gpus_per_node (" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("ids", "jobs"),
    [("7 7.0 8", "7 8"), ("7.0 7 8", "7 8"), ("7.0 8.0", "7 8"), ("7_1 7_1.0 9+0.0", "7_1"), ("7.0 8", "7 8")],
)
def test_step_0_is_no_job_even_if_it_has_a_partition(tmp_path, ids, jobs):
    rows = "".join(f"{each}|{DAY}T10:00:00|60|cpu=1,node=1|gpu\n" for each in ids.split())
    result = replay_trace(saved(tmp_path, f"JobID|Submit|ElapsedRaw|AllocTRES|Partition\n{rows}"), nodes="1x8gpu")
    assert [job["name"] for job in result.jobs] == jobs.split()
