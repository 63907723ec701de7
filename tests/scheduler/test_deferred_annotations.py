"""A user's class may use what Python evaluates late, such as annotations with types that only a checker imports."""

import multiprocessing
from annotationlib import Format, get_annotations

import pytest

from gangsched import Engine, compare, make_node, make_pods, replay_trace, sweep

PLUGINS = """
import dataclasses
import threading
from contextlib import suppress
from typing import TYPE_CHECKING, Literal, cast, get_args

import attrs
lazy import fnmatch
lazy import not_installed
lazy import xml.sax.saxutils

from gangsched_framework.status import unresolvable

if TYPE_CHECKING:
    from collections.abc import Collection, Mapping

    from gangsched_framework.api import CycleState, Handle, NodeInfo, Pod, PodSpec, Status

UNUSED_LOCK = threading.Lock()  # a pickle that took all globals along would fail


class Closes:
    closed: Collection[str] = ("node-1",)

    def applies_to(self, spec: PodSpec) -> bool:
        return True

    def filter(self, state: CycleState, pod: Pod, node: NodeInfo) -> Status | None:
        return unresolvable("closed") if node.name in self.closed else None


class WithHandle(Closes):
    def __init__(self, args: Mapping[str, object], handle: Handle) -> None:
        pass


@dataclasses.dataclass
class AsDataclass(Closes):
    closed: Collection[str] = ("node-1",)


@attrs.define
class WithAttrs(Closes):
    closed: Collection[str] = ("node-1",)


type Verdict = Status | None
type Tree = dict[str, Tree]
type Closed = Literal["node-1"]
type Many[T] = tuple[T, ...]


class WithAliases[T: Pod, **P]:
    type Names = tuple[str, ...]

    def filter(self, state: Tree, pod: T, node) -> Verdict:
        closed = cast(Many[str], get_args(Closed.__value__))
        return unresolvable("closed") if node.name in closed else None


class WithLazyImports:
    def filter(self, state, pod, node):
        with suppress(ModuleNotFoundError):
            return not_installed and None
        is_closed = fnmatch.fnmatch(xml.sax.saxutils.escape(node.name), "*-1")
        return unresolvable("closed") if is_closed else None
"""
JOBS = [dict(submit=0, duration=60, gpus=16), dict(submit=0, duration=60, gpus=8)]


@pytest.fixture(params=["Closes", "WithHandle", "AsDataclass", "WithAttrs", "WithAliases", "WithLazyImports"])
def plugin(request):
    """A class as a notebook defines it, so that a worker cannot import it."""
    cell = {"__name__": "__main__"}
    exec(PLUGINS, cell)
    return cell[request.param]


def test_an_engine_and_its_fork_run_the_plugin(plugin):
    engine = Engine(plugins=[plugin])
    engine.apply([make_node(name).capacity(gpu=1).obj() for name in ("node-1", "node-2")])
    engine.apply(make_pods(2, "p").requests(gpu=1).obj())
    for each in (engine.fork(), engine):
        each.run()
        assert list(each.bindings.values()) == ["node-2"]


@pytest.mark.parametrize("plugin", ["AsDataclass", "WithAttrs"], indirect=True)
def test_a_replay_gives_the_plugin_its_args(plugin):
    own_args = {"name": plugin.__name__, "args": {"closed": ["node-1", "node-2"]}}
    config = {
        "apiVersion": "kubescheduler.config.k8s.io/v1",
        "kind": "KubeSchedulerConfiguration",
        "profiles": [{"pluginConfig": [own_args]}],
    }
    result = replay_trace(JOBS, "2x8gpu", config=config, plugins=[plugin], quiet=True)
    assert [job["wait"] for job in result.whole_jobs] == [None, None]


@pytest.mark.quick(only=["Closes", "WithLazyImports"])
def test_a_sweep_sends_the_plugin_and_leaves_its_annotations(plugin, tmp_path):
    swept = sweep(JOBS, "2x8gpu", policies="fifo", plugins=[plugin], cache=tmp_path / "cache")
    assert not swept.failures
    assert swept.runs[0]["never_placed"] == 1
    annotations = get_annotations(plugin.filter, format=Format.FORWARDREF)
    assert not any(isinstance(each, str) for each in annotations.values())


@pytest.mark.quick(only=[])
def test_a_comparison_sends_an_instance_to_its_processes(plugin, monkeypatch):
    monkeypatch.setattr(multiprocessing, "get_start_method", lambda allow_none=False: "spawn")
    instance = plugin({}, None) if plugin.__name__ == "WithHandle" else plugin()
    compared = compare(JOBS, "2x8gpu", policies=["fifo", "kube"], plugins=[instance], processes=2, quiet=True)
    assert [row["never_placed"] for row in compared.table] == [1, 1]
