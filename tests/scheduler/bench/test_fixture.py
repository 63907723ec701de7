"""The pytest fixture that users benchmark their plugins and manifests with."""

import runpy

import pytest

from gangsched import GangschedError
from gangsched_framework.testing import make_node, make_pod
from tests.docs.pages import follow


@pytest.fixture(autouse=True)
def one_untimed_round(benchmark):
    benchmark.disabled = True
    yield
    benchmark.skipped = True  # no warning when a test is refused before it measures


@pytest.mark.parametrize("name", ["test_a_built_in_case", "test_my_cluster"])
def test_the_examples_of_the_docs(name, gangsched_benchmark, benchmark, monkeypatch, tmp_path):
    monkeypatch.chdir(tmp_path)
    for page in ("docs/plugins.md", "docs/benchmarking.md"):
        list(follow(page))
    monkeypatch.syspath_prepend(tmp_path)
    names = runpy.run_path("test_pack.py")
    names[name](gangsched_benchmark)
    assert benchmark.extra_info["complete"]
    assert benchmark.extra_info["us_per_pod"] > 0


def test_the_plugin_takes_part_in_the_decisions(gangsched_benchmark):
    class Last:
        name = "Last"

        def __init__(self, args, handle): ...

        def score(self, state, pod, node):
            return 100 if node.node.name == "b" else 0

    nodes = [make_node(name).capacity(cpu=4, pods=9).obj() for name in "ab"]
    assert gangsched_benchmark(*nodes, make_pod("p").obj(), plugins=[Last]).bindings == {"default/p": "b"}


@pytest.mark.parametrize(
    "sources, case, says",
    [
        ((), None, "either manifests or case"),
        ((), "CPG*", "one scheduling case"),
        ([make_node("n").obj()], None, "no pod"),
    ],
)
def test_nothing_to_measure_is_an_error(gangsched_benchmark, sources, case, says):
    with pytest.raises(GangschedError, match=says):
        gangsched_benchmark(*sources, case=case)
