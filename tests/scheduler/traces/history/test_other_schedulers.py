"""sinfo, Batsim and the logs that we only recognise, in lines written for these tests."""

import json

import pytest

from gangsched import GangschedError, replay_trace
from gangsched.manifests import Decoder
from gangsched.traces.cluster.nodes import read_nodes
from tests.scheduler.traces.tables.test_named_formats import saved

SINFO = {
    "bars": "NODELIST|CPUS|MEMORY|GRES|PARTITION\nc09|8|1024|(null)|all*\nc10|8|1024|(null)|all*\n"
    "g_1|4|2048|gpu:a100:2(S:0,1),shard:8|all*\ng_1|4|2048|gpu:a100:2(S:0,1),shard:8|gpu\n",
    "aligned ranges": "PARTITION NODES NODELIST  CPUS MEMORY GRES\nall*  2 c[09-10] 8 1024 (null)\n"
    "all*  1 g_1 4 2048 gpu:a100:2\ngpu   1 g_1 4 2048 gpu:a100:2\n",
    "long": "Mon Mar 03 08:00:00 2025\nNODELIST PARTITION STATE S:C:T MEMORY GRES REASON\n"
    "c09,c10 all* down* 2:2:2 1024 (null) Not responding\n"
    "g_1 all* idle 1:4:1 2048 gpu:a100:2 none\ng_1 gpu idle 1:4:1 2048 gpu:a100:2 none\n",
}


@pytest.mark.parametrize("form", SINFO)
def test_sinfo_gives_each_node_once(tmp_path, form):
    nodes = read_nodes(str(saved(tmp_path, SINFO[form])), Decoder())
    amounts = {node.name: [*map(node.allocatable.get, ("cpu", "memory", "nvidia.com/gpu"))] for node in nodes}
    assert amounts == {"c09": [8000, 2**30, 0], "c10": [8000, 2**30, 0], "g-1": [4000, 2**31, 2]}
    assert nodes[2].labels == {
        "kubernetes.io/hostname": "g-1",
        "kubernetes.io/os": "linux",
        "kubernetes.io/arch": "amd64",
        "nvidia.com/gpu.product": "a100",
        "partition.gangsched.dev/all": "true",
        "partition.gangsched.dev/gpu": "true",
    }


@pytest.mark.parametrize(
    "text, cause",
    [
        ("PARTITION AVAIL NODES STATE NODELIST\na up 2 idle c[1-2]", "no CPUS or GRES column; run sinfo -N"),
        ("NODELIST|CPUS\nc[1-2]|32+", ":2: sinfo has merged nodes"),
        ("NODELIST|CPUS\nc[1-999][1-999]|8", "too many nodes"),
        ("NODELIST|CPUS\nc[3-1]|8", "not a range"),
        ("NODELIST|CPUS\nc|8\nc|4", ":3: .*unique"),
        ("NODELIST|GRES\nc|gpu:nvidia_a100", "cut short"),
        ("c01 8 1024 (null)", "with its header"),
        ("NodeName=c01 CoresPerSocket=8", "sinfo -N"),
        ("c01|8|1024|(null)", "with its header"),
    ],
)
def test_sinfo_that_does_not_describe_the_nodes_is_refused(tmp_path, text, cause):
    with pytest.raises(GangschedError, match=cause):
        read_nodes(str(saved(tmp_path, text)), Decoder())


def test_the_long_format_of_sinfo_may_have_cut_the_memory(tmp_path, capsys):
    read_nodes(str(saved(tmp_path, "NODELIST CPUS MEMORY AVAIL_FE\nc 8 103186 (null)")), Decoder(), print)
    assert "cuts MEMORY to six digits" in capsys.readouterr().out


def test_several_node_lists_make_one_cluster(tmp_path):
    file = saved(tmp_path, "name,gpus,partition\nnode-1,1,a\n")
    rows = [dict(submit=0, duration=1, gpus=1, partition=name) for name in "abc"]
    run = replay_trace(rows, ["1x1gpu,partition=c", file, "1x1gpu,partition=b,model=t4"])
    assert list(run.bindings.values()) == ["node-1", "node-3", "node-2"]
    with pytest.raises(GangschedError, match="node-1 is listed twice"):
        replay_trace(rows, [file, file])


PROFILES = {
    "old": {"type": "delay", "delay": 2.5},
    "new": {"type": "DelayProfile", "delay": 100},
    "twice": {"type": "composed", "repeat": 2, "seq": ["old", "new"]},
    "loop": {"type": "composed", "seq": ["loop"]},
    "flops": {"type": "parallel_homogeneous", "cpu": 1e6},
}


def workload(*jobs, indent=1):
    listed = [{"id": at, "subtime": 0, "res": 2, **job} for at, job in enumerate(jobs)]
    return json.dumps({"nb_res": 3, "jobs": listed, "profiles": PROFILES}, indent=indent)


@pytest.mark.parametrize("indent", [None, 1])
def test_a_batsim_job_runs_for_its_delay_or_until_its_walltime(tmp_path, indent):
    jobs = {"profile": "old", "walltime": -1}, {"profile": "new", "walltime": 30}, {"profile": "twice"}
    run = replay_trace(saved(tmp_path, workload(*jobs, indent=indent)), policy="fifo")
    assert [job["finished"] for job in run.jobs] == [2.5, 32.5, 237.5]


@pytest.mark.parametrize(
    "text, cause",
    [
        (workload({"profile": "flops"}), r":6: jobs\[0\]: .*depends on a platform"),
        (workload({"profile": "loop"}), "contains itself"),
        (workload({"profile": "other"}), 'no profile "other"'),
        (workload({"profile": "old"}).replace(": 3,", ": 2.5,"), "nb_res must be a whole number"),
        (workload({}), "subtime, res and profile"),
        (workload({"profile": "old"})[:-5], "broken or cut"),
        ('{\n"meta": {}, "jobs": [{}]}', "sacct -P"),
        ("03/01/2024 10:00:00;E;7.head;user=u queue=gpu qtime=1709280000 start=1709280001", "PBS.*convert"),
        ("Job Id: 7.head\n    Job_Name = a\n    queue = gpu", "PBS.*convert"),
        ('"JOB_FINISH" "10.1" 1709280100 7 1 0 4 1709280000 0 0 1709280001 "u" "gpu"', "LSF.*convert"),
        ("JOBID USER STAT QUEUE FROM_HOST SUBMIT_TIME\n7 u DONE q h Mar 1 10:00", "LSF.*convert"),
        ("# Version: 8.1\nall.q:n1:g:u:job:7:sge:0:1709280000:1709280001:1709280100:0:0", "SGE.*convert"),
        ("=========\nqname        all.q\nstart_time   Fri Mar 1", "SGE.*convert"),
        ("7|lab|gpu|2024-03-01T10:00:00|00:01:00|cpu=1,node=1|COMPLETED", "sacct output without a header"),
        ("7_1|time|gpu|2024-03-01T10:00:00|00:01:00|cpu=1,node=1", "sacct output without a header"),
        ("7|lab|1709280000|1709280001|60|8", "sacct output without a header"),
        ("7,lab,2024-03-01T10:00:00,00:01:00,8,COMPLETED", "sacct output without a header"),
        ("JobId=7 UserId=u(1) JobState=COMPLETED", "export the jobs with sacct"),
        ("Job id  Name  User  Time Use S Queue\n7.head a u 00:00:01 R q", "PBS.*convert"),
        ('{\n"timestamp":1,\n"pbs_version":"20.0.1","Jobs":{}}', "PBS.*convert"),
        ('{\n"COMMAND":"bjobs",\n"RECORDS":[]}', "LSF.*convert"),
        ("Job <7[1]>, Job Name <wrap\n   ped>, User <u>", "LSF.*convert"),
        ("job-ID  prior   name  user  state submit/start at  queue", "SGE.*convert"),
        ("when|took|gpus\n2024-03-01T10:00:00|1|1", "--columns submit=NAME"),
    ],
    ids=lambda text: text[:20],
)
def test_a_log_that_cannot_be_replayed_says_what_to_do(tmp_path, text, cause):
    with pytest.raises(GangschedError, match=cause):
        replay_trace(saved(tmp_path, text))


def test_the_size_of_a_batsim_machine_may_be_written_with_a_point(tmp_path):
    text = workload(*[{"profile": "new"}] * 2).replace(": 3,", ": 3.0,")
    assert [job["wait"] for job in replay_trace(saved(tmp_path, text), policy="fifo").jobs] == [0, 100]
