"""``--nodes``: shapes and files."""

from __future__ import annotations

from pathlib import Path

import pytest

from gangsched import Engine, engine_at, make_node, replay_trace, to_manifest
from gangsched.documents.errors import describe
from gangsched.manifests import Decoder, InputError
from gangsched.traces.cluster.nodes import named_nodes, nodes_of, read_nodes
from gangsched_framework.resources import Resources

GI = 2**30
SHAPES = {
    "GPUs, everything else ample": ("8gpu", Resources(96_000, 768 * GI, 0, 110, {"nvidia.com/gpu": 8})),
    "named amounts": (
        "cpu=32,memory=128Gi,nvidia.com/gpu=8",
        Resources(32_000, 128 * GI, 0, 110, {"nvidia.com/gpu": 8}),
    ),
    "a sliver of a CPU": ("cpu=0.0001", Resources(1, 768 * GI, 0, 110, {})),
    "half a CPU": ("cpu=500m", Resources(500, 768 * GI, 0, 110, {})),
    "another vendor's devices": ("amd.com/gpu=4,pods=5", Resources(96_000, 768 * GI, 0, 5, {"amd.com/gpu": 4})),
}


@pytest.mark.parametrize("shape, want", SHAPES.values(), ids=SHAPES)
def test_a_shape_is_what_a_node_offers(shape: str, want: Resources) -> None:
    nodes = nodes_of(f"2x{shape}")
    assert nodes is not None
    assert [node.name for node in nodes] == ["node-1", "node-2"]
    assert all(node.allocatable == want for node in nodes)


def test_a_shape_sets_labels() -> None:
    shape = "2x8gpu,gpu.product=H100,example.com/pool=train,example.com/fpga=2,label:example.com/count=8,rack=1"
    node = (nodes_of(shape) or [])[1]
    assert node.allocatable.scalars == {"nvidia.com/gpu": 8, "example.com/fpga": 2}
    assert node.labels == {
        "kubernetes.io/hostname": "node-2",
        "kubernetes.io/os": "linux",
        "kubernetes.io/arch": "amd64",
        "gpu.product": "H100",
        "nvidia.com/gpu.product": "H100",
        "example.com/pool": "train",
        "example.com/count": "8",
        "rack": "rack-2",
    }


def test_a_selector_for_the_usual_platform_matches_unless_the_shape_or_table_names_another(tmp_path):
    table = tmp_path / "nodes.csv"
    table.write_text("name,gpus,kubernetes.io/arch\nusual,8,\narm,8,arm64\n")
    platform = {"kubernetes.io/os": "linux", "kubernetes.io/arch": "amd64"}
    spec = {"nodeSelector": platform, "containers": [{"name": "c", "image": "i"}]}
    template = {"metadata": {"labels": {"app": "a"}}, "spec": spec}
    daemons = {"selector": {"matchLabels": {"app": "a"}}, "template": template}
    engine = Engine()
    engine.apply(named_nodes([str(table), "1x8gpu", "1x8gpu,kubernetes.io/os=windows"], Decoder()))
    engine.apply({"apiVersion": "apps/v1", "kind": "DaemonSet", "metadata": {"name": "a"}, "spec": daemons})
    engine.run()
    assert sorted(pod.node_name for pod in engine.cluster.pods.values()) == ["node-1", "usual"]


def test_a_shape_of_labels_alone_has_the_default_resources() -> None:
    nodes = named_nodes(["1xlabel:rack=a", "1x8gpu,label:rack=a"], Decoder())
    assert [(node.labels["rack"], node.allocatable.milli_cpu) for node in nodes] == [("a", 96_000)] * 2


def test_names_sort_as_numbers() -> None:
    nodes = nodes_of("12x8gpu") or []
    assert [node.name for node in nodes] == sorted(node.name for node in nodes)
    assert (nodes[0].name, nodes[11].name) == ("node-01", "node-12")


BAD = {
    "no node": ("0x8gpu", "found 0 nodes"),
    "a node too many": ("200001x8gpu", "found 200001 nodes, but expected 1 to 200000"),
    "nodes without measure": (f"{10**12}x8gpu", "found 1000000000000 nodes, but expected 1 to 200000"),
    "an unknown resource": ("2xgpus=8", 'found resource "gpus"'),
    "a misspelt resource": ("2xmemry=8Gi", "did you mean memory?"),
    "no quantity": ("2xcpu=many", "cpu: found"),
    "a negative amount": ("2xcpu=-1", "must not be negative"),
    "half a GPU": ("2xnvidia.com/gpu=500m", "a whole amount"),
    "an amount beyond 64 bits": ("2xcpu=1e400", 'cpu: found text "1e400"'),
    "a resource twice": ("2xcpu=1,cpu=2", "found cpu twice; give each resource once"),
    "GPUs twice": ("2x8gpu,nvidia.com/gpu=4", "found nvidia.com/gpu twice"),
    "a name of three parts": ("2xa/b/c=1", 'found text "a/b/c", but expected a name'),
    "a name that is no ASCII": ("2xé/x=1", 'found text "é/x", but expected a name'),
    "a misspelt amount": ("2xmemroy=64gb", "or label:memroy=64gb for a node label"),
    "GPUs in words": ("2xnvidia.com/gpu=eight", 'found text "eight"'),
    "a bad label value": ("2x8gpu,zone=a b", "zone: found"),
    "a label twice": ("2x8gpu,zone=a,label:zone=b", "found zone twice"),
    "a model twice": ("2x8gpu,model=a100,gpu.product=H100", "nvidia.com/gpu.product is set twice"),
    "one host name for all": ("2x8gpu,kubernetes.io/hostname=a", "each node's own name"),
    "nothing named": ("2xfoo", "NAME=QUANTITY"),
}


@pytest.mark.parametrize("text, want", BAD.values(), ids=BAD)
def test_a_bad_shape_is_explained(text: str, want: str) -> None:
    with pytest.raises(InputError) as caught:
        nodes_of(text)
    assert str(caught.value).startswith("--nodes")
    assert want in str(caught.value)


@pytest.mark.parametrize("text", ["nodes.yaml", "80", "x8gpu", "./80x/nodes.yaml"])
def test_other_texts_name_files(text: str) -> None:
    assert nodes_of(text) is None


@pytest.mark.parametrize("text", ["80", "x8gpu", "80x", "-1x8gpu", "1.5x8gpu", "80X8gpu", "nowhere.yaml", "a\0b", ""])
def test_a_text_that_names_neither_a_file_nor_a_shape_is_answered_with_both(text: str) -> None:
    with pytest.raises(InputError) as caught:
        named_nodes(text, Decoder())
    want = "but expected a file or folder that exists, or COUNTxSHAPE such as 80x8gpu"
    assert str(caught.value) == f"--nodes: found {describe(text)}, {want}"


def test_nodes_may_come_from_manifests(tmp_path: Path) -> None:
    file = tmp_path / "nodes.yaml"
    file.write_text(
        "apiVersion: v1\nkind: Node\nmetadata: {name: a}\nstatus: {allocatable: {cpu: 2}}\n", encoding="utf-8"
    )
    assert [node.name for node in read_nodes(str(file), Decoder())] == ["a"]


def test_a_file_of_nodes_holds_nothing_else(tmp_path: Path) -> None:
    file = tmp_path / "nodes.yaml"
    file.write_text("apiVersion: v1\nkind: Namespace\nmetadata: {name: a}\n", encoding="utf-8")
    with pytest.raises(InputError, match="found Namespace/a, but expected nodes only"):
        read_nodes(str(file), Decoder())


def test_a_node_given_twice_is_warned_about(tmp_path: Path) -> None:
    file = tmp_path / "n.yaml"
    file.write_text("---\n".join(["apiVersion: v1\nkind: Node\nmetadata: {name: n}\n"] * 2))
    decoder = Decoder()
    read_nodes(str(file), decoder)
    assert decoder.warnings == [f"{file}:5: Node/n: the object is given 2 times, and only the last one counts"]


@pytest.mark.parametrize("text", ["name,gpus\n", "name,gpus\r\n\r\n", "name,count,gpus\npool,0,8\n"])
def test_a_table_without_nodes_is_refused(tmp_path, text):
    (tmp_path / "nodes.csv").write_text(text)
    with pytest.raises(InputError, match=r"nodes\.csv:1: the table lists no nodes"):
        read_nodes(str(tmp_path / "nodes.csv"), Decoder())


def test_manifests_without_a_node_draw_a_warning(tmp_path):
    (tmp_path / "nodes.yaml").write_text("{apiVersion: v1, kind: List, items: []}")
    decoder = Decoder()
    assert read_nodes(str(tmp_path / "nodes.yaml"), decoder) == []
    assert list(decoder.warnings) == [f"{tmp_path / 'nodes.yaml'}: the file holds no Node, so --nodes adds none"]


def test_a_shape_offers_huge_pages():
    (node,) = nodes_of("1x8gpu,hugepages-1Gi=16Gi")
    assert node.allocatable.scalars["hugepages-1Gi"] == 16 * GI


def test_a_list_of_nodes_may_mix_shapes_manifests_and_objects(tmp_path):
    first, second = (make_node(name).capacity(cpu=96, memory="1Ti", pods=9, gpu=8).obj() for name in ("node-1", "own"))
    nodes = ["2x8gpu", to_manifest(first), second]
    jobs = [{"name": "train", "submit": 0, "duration": 60, "gpus": 32}]
    assert sorted(engine_at(jobs, 1, nodes, quiet=True).cluster.nodes) == ["node-1", "node-2", "node-3", "own"]
    assert replay_trace(jobs, nodes, out=tmp_path / "run", quiet=True).jobs[0]["finished"] == 60
    with pytest.raises(InputError, match="own is listed twice"):
        replay_trace(jobs, [*nodes, second], quiet=True)
