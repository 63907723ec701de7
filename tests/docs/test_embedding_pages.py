"""The pages on embedding and extending work as printed."""

import inspect
import re
import sys
from datetime import timedelta
from importlib.metadata import EntryPoint
from types import ModuleType, SimpleNamespace
from typing import Protocol

import pytest
import yaml
from attrs import evolve

from gangsched import Engine
from gangsched_framework import backfill, interface, registry
from gangsched_framework.testing import make_composite_pod_group, make_node, make_pod, make_pod_group, make_pods
from tests.docs import pages
from tests.docs.pages import ROOT, assert_shown, follow
from tests.scheduler.cli.command import gangsched

SAVED_MODULES = ("pack", "teams", "shares", "longest")


def blocks(page, language):
    return pages.blocks(f"docs/{page}", language)


@pytest.fixture
def read(tmp_path, monkeypatch, capsys):
    """Follow a page in an empty folder: its commands, and then its Python. Returns the names that the page defines."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.syspath_prepend(tmp_path)
    (tmp_path / "examples").symlink_to(ROOT / "examples")

    def read_page(page):
        for step in follow(f"docs/{page}"):
            assert_shown(*step)
        names = {"__name__": "__main__"}
        for block in blocks(page, "python"):
            exec(compile(block, page, "exec"), names)
        assert capsys.readouterr().out == "".join(blocks(page, "text"))
        return SimpleNamespace(**names)

    yield read_page
    for name in SAVED_MODULES:
        sys.modules.pop(name, None)


@pytest.mark.quick(without=["against-the-podgroup-cycle"])
@pytest.mark.parametrize(
    "page",
    [
        "guides/studies.md#gangs-by-permit-against-the-podgroup-cycle",
        *(f"reference/{name}.md" for name in ("engine", "kinds", "controllers", "session-plugins")),
    ],
)
def test_a_page_works_as_printed(read, page):
    assert blocks(page, "python")
    read(page)


def test_the_tier_gives_the_session_plugin_its_argument(read):
    read("reference/session-plugins.md")
    command = blocks("reference/session-plugins.md", "console")[0].partition("\n")[0]
    result = gangsched(*command.split()[2:], "-c", "volcano.conf")
    assert result.stdout.startswith("3 of 4 pods bound")


def test_the_plugins_of_the_guide_change_the_result(read):
    read("guides/plugins.md#first-plugins")
    plain = Engine()
    plain.apply(make_node(f"gpus-{count}").capacity(gpu=count, pods=110).obj() for count in (16, 4))
    plain.apply(make_pod("p").requests(gpu=4).obj())
    plain.run()
    assert plain.bindings == {"default/p": "gpus-16"}


@pytest.mark.parametrize(("annotations", "node"), [({"zones": "b,c"}, "in-b"), ({}, "in-a")])
def test_the_filter_of_the_reference_reads_what_its_pre_filter_wrote(read, annotations, node):
    engine = Engine(plugins=[read("reference/plugins.md#extension-points").ListedZones])
    engine.apply(make_node(f"in-{zone}").capacity(cpu=4).label("zone", zone).obj() for zone in "ab")
    engine.apply(evolve(make_pod("p").obj(), annotations=annotations))
    engine.run()
    assert engine.bindings == {"default/p": node}


@pytest.mark.parametrize(("app", "victims"), [("db", []), ("web", ["default/old"])])
def test_the_preemption_of_the_guide_spares_only_databases(read, app, victims):
    engine = Engine(plugins=[read("guides/plugins.md#first-plugins").SpareDatabases])
    engine.apply(make_node("n1").capacity(gpu=8).obj())
    engine.apply(make_pod("old").label("app", app).requests(gpu=8).node("n1").obj())
    engine.apply(make_pod("urgent").priority(9).requests(gpu=8).obj())
    engine.run()
    assert list(engine.evicted) == victims


@pytest.mark.quick(only=["OneZone", "FastOneZone"])
@pytest.mark.parametrize("form", ["OneZone", "CachedOneZone", "FastOneZone"])
def test_the_plugin_of_the_reference_works_when_installed(read, monkeypatch, form):
    plugin = getattr(read("reference/plugins.md"), form)
    name, target = re.search(r'^(\w+) = "(.+)"$', blocks("reference/plugins.md", "toml")[0], re.M).groups()
    module, _, attribute = target.partition(":")
    monkeypatch.setitem(sys.modules, module.partition(".")[0], ModuleType("package"))
    monkeypatch.setitem(sys.modules, module, SimpleNamespace(**{attribute: plugin}))
    installed = [EntryPoint(name, target, registry.ENTRY_POINT_GROUP)]
    monkeypatch.setattr(registry, "entry_points", lambda group: installed)

    engine = Engine(yaml.safe_load(blocks("reference/plugins.md", "yaml")[0]))
    engine.apply(make_node("n1").capacity(cpu=4, pods=9).label("zone", "a").obj(), make_pod("p").obj())
    (report,) = engine.run()
    assert report.pods["default/p"].status.message.startswith("0/1 nodes are available: 1 node is not in zone b.")
    engine.apply(make_node("n2").capacity(cpu=4, pods=9).label("zone", "b").obj())
    engine.advance(1)
    engine.run()
    assert engine.bindings == {"default/p": "n2"}


def is_protocol(value):
    return inspect.isclass(value) and Protocol in value.__bases__


def test_the_table_of_extension_points_has_the_contracts_signatures():
    table = pages.text_of("docs/reference/plugins.md#extension-points")
    listed = dict(re.findall(r"`(\w+)\(([\w, ]+)\)`", "".join(re.findall(r"^\|.*?\|", table, re.M))))
    protocols = [each for module in (interface, backfill) for each in vars(module).values() if is_protocol(each)]
    methods = {name: method for each in protocols for name, method in vars(each).items()}
    assert len(listed) > 20
    for name in listed.keys() - {"sort_key", "tenant_key", "job_key"}:  # these take only what they sort
        assert ["self", *listed[name].split(", ")] == list(inspect.signature(methods[name]).parameters), name


# --- the policy that preempts -----------------------------------------------------------------------------------------


def job(name, pods, zone=None):
    """A single pod, or a gang, that fills one node."""
    builder = make_pod(name) if pods == 1 else make_pods(pods, name).in_group(name)
    builder = builder.node_selector("zone", zone) if zone else builder
    objects = builder.requests(gpu=8 // pods).obj()
    return [objects] if pods == 1 else [make_pod_group(name).min_count(pods).disruption("all").obj(), *objects]


@pytest.fixture
def hourly(read):
    return read("guides/plugins.md#a-policy-that-preempts").EvictAfterAnHour


@pytest.mark.parametrize("pods", [1, 2])
def test_the_policy_spares_a_job_of_higher_priority(hourly, pods):
    engine = Engine(policy="fifo", plugins=[hourly])
    engine.apply(make_node("a").capacity(gpu=8, pods=110).obj(), make_pod("high").priority(1).requests(gpu=8).obj())
    engine.run_until(timedelta(hours=2))
    engine.apply(job("waiter", pods, None))
    engine.run()
    assert (list(engine.bindings), engine.evicted) == (["default/high"], {})


@pytest.mark.parametrize("policy", ["fifo", "kube"])
@pytest.mark.parametrize("pods", [1, 2])
@pytest.mark.parametrize(("minute", "zone", "victim"), [(50, None, None), (65, None, "older"), (90, "a", "newer")])
def test_the_policy_evicts_an_old_enough_job_that_makes_room(hourly, policy, pods, minute, zone, victim):
    engine = Engine(policy=policy, plugins=[hourly])
    engine.apply(make_node(name).capacity(gpu=8, pods=110).label("zone", name).obj() for name in "ab")
    engine.apply(job("older", 2, "b"))
    engine.run_until(timedelta(minutes=10))
    engine.apply(job("newer", 2, "a"))
    engine.run_until(timedelta(minutes=minute))
    engine.apply(job("waiter", pods, zone))
    engine.run_until(timedelta(minutes=minute + 1))
    assert sorted(engine.evicted) == ([f"default/{victim}-0", f"default/{victim}-1"] if victim else [])
    assert sum("waiter" in pod for pod in engine.bindings) == (pods if victim else 0)


@pytest.mark.parametrize("pods", [1, 2])
def test_why_does_not_blame_priorities_for_a_policy_that_ignores_them(hourly, pods):
    engine = Engine(plugins=[hourly])
    engine.apply(make_node("n").capacity(gpu=8, pods=110).obj(), job("young", 1))
    engine.run()
    engine.apply(job("waiter", pods))
    assert "Preemption does not help: no victims were chosen for it by EvictAfterAnHour." in str(engine.why("waiter"))


def test_a_gang_that_grows_does_not_evict_itself(hourly):
    engine = Engine(policy="fifo", plugins=[hourly])
    engine.apply(make_node("n").capacity(gpu=8, pods=110).obj(), job("gang", 2))
    engine.run_until(timedelta(hours=2))
    engine.apply(make_pods(2, "more").requests(gpu=4).in_group("gang").obj())
    engine.run()
    assert engine.evicted == {}


# --- the loop over arrivals -------------------------------------------------------------------------------------------


def test_the_guides_victims_return_only_with_their_owner():
    def outcomes(program):
        names = {}
        exec(program, names)
        victims = {row["id"] for row in names["result"].evictions}
        return {job["outcome"] for job in names["result"].whole_jobs if job["id"] in victims}

    (program,) = blocks("guides/embedding.md#simulate-arrivals", "python")
    assert outcomes(program) == {"succeeded"}
    assert outcomes(program.replace('.owner("ReplicaSet", name)', "")) == {"failed"}


def test_the_guides_agent_moves_a_job_by_its_score_alone():
    names = {"__name__": "guide"}
    exec(blocks("guides/embedding.md#simulate-arrivals", "python")[0].partition("\nresult = ")[0], names)
    program = blocks("guides/embedding.md#order-the-queue", "python")[-1]
    exec(program, names)
    with pytest.raises(AssertionError):
        exec(program.replace('scores["c"] = 1', ""), names)


# --- benchmarking -----------------------------------------------------------------------------------------------------


@pytest.mark.slow
@pytest.mark.not_in_ci
def test_the_built_in_case_of_the_guide(tmp_path, monkeypatch):
    """tests/scheduler/bench/test_fixture.py runs the page's Python."""
    monkeypatch.chdir(tmp_path)
    (step,) = follow("docs/guides/benchmarking.md")
    assert_shown(*step)


def test_the_guides_loops_read_the_report_of_a_tree_that_fails_before_its_last_child(capsys):
    engine = Engine()
    engine.apply(
        make_node("n").capacity(gpu=4, pods=9).obj(), make_composite_pod_group("serve").min_group_count(2).obj()
    )
    for name in ("decode", "prefill"):
        engine.apply(make_pod_group(name).parent("serve").min_count(1).obj())
        engine.apply(make_pods(1, name).in_group(name).requests(gpu=8).obj())
    names = {"engine": engine, "report": engine.step(), "make_pod": make_pod}
    for block in blocks("guides/embedding.md", "python"):
        if " in report." in block:
            exec(block, names)
    names["announce"](names["report"])
    assert "podgroup/default/prefill no result -> Unschedulable" in capsys.readouterr().out
