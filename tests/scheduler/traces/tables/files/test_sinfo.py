"""The output of sinfo gives all its nodes with their sizes, or is refused with the command that works."""

import pytest

from gangsched import GangschedError, replay_trace
from gangsched.manifests import Decoder
from gangsched.traces.cluster.nodes import read_nodes


@pytest.fixture
def saved(tmp_path):
    def save(*lines):
        (tmp_path / "nodes.txt").write_text("\n".join(lines))
        return str(tmp_path / "nodes.txt")

    return save


CUT = {
    "between two ranges": ("NODES CPUS NODELIST", "24 64 ga[01-08],gb[01-04]"),
    "below its total": ("NODES(A/I/O/T) CPUS NODELIST", "20/3/1/24 64 ga[01-08],gb[01-04]"),
    "inside a range": ("CPUS NODELIST", "64 ga[01-08],gb[01"),
    "after a comma": ("CPUS NODELIST", "64 ga[01-08],"),
    "after a hyphen": ("CPUS NODELIST", "64 train-a100-"),
    "to equal names": ("NODELIST CPUS PARTITION", "train-a100-0 64 gpu", "train-a100-0 64 gpu"),
}


@pytest.mark.parametrize("where", CUT)
def test_a_list_that_is_cut_is_refused(saved, where):
    error = f"nodes.txt:{len(CUT[where])}: NODELIST: .*sinfo may have cut it; run sinfo -N -o"
    with pytest.raises(GangschedError, match=error):
        read_nodes(saved(*CUT[where]), Decoder())


@pytest.mark.parametrize(
    "lines",
    [
        ("NODES CPUS NODELIST", "2 64 g[1-2]", "0 0 n/a"),
        ("NODES(A/I/O/T) CPUS NODELIST", "1/1/0/2 64 g[1-2]"),
        ("NODELIST CPUS PARTITION", "g[1-2] 64 long", "g1 64 short"),
        ("NODELIST|CPUS|PARTITION", "g[1-2]|64|long", "NODELIST|CPUS|PARTITION", "g[1-2]|64|long"),
    ],
    ids=["with its count", "with its total", "in two partitions", "appended twice"],
)
def test_a_whole_list_is_read(saved, lines):
    assert [node.name for node in read_nodes(saved(*lines), Decoder())] == ["g1", "g2"]


def test_jobs_of_1_mib_share_a_node_with_a_memory_of_1(saved):
    nodes = saved("NODELIST|CPUS|MEMORY|PARTITION", "a|4|1|old", "b|4|64000|new")
    jobs = [{"submit": 0, "duration": 60, "cpus": 1, "memory": "1Mi", "partition": "old"}] * 4
    assert [job["wait"] for job in replay_trace(jobs, nodes, policy="fifo", quiet=True).jobs] == [0] * 4
