"""Third-party session plugins, and the examples of the two Volcano pages."""

import re
import runpy
from pathlib import Path

import pytest

from gangsched.engine.model.settings import SECOND
from gangsched_framework.errors import PluginError
from gangsched_framework.status import unresolvable
from gangsched_framework.testing import make_node
from gangsched_framework.volcano import Refusal
from tests.scheduler.engine.volcano.cluster import bound, cluster, conf, job

ROOT = Path(__file__).parents[4]
OTHER = make_node("other").capacity(cpu=4, memory="8Gi", pods=9).obj()


def plugin(on_open):
    return [type("Mine", (), {"on_session_open": lambda self, session: on_open(session)})]


def test_the_example_borrows_and_reclaims(capsys):
    runpy.run_path(str(ROOT / "examples/volcano/borrow_and_reclaim.py"))
    assert capsys.readouterr().out.splitlines() == [
        "after research submits: {'research': 16.0}",
        "after production submits: {'production': 8.0, 'research': 8.0}",
        "default/sweep-worker-1 was evicted for train",
        "default/sweep-worker-0 was evicted for train",
    ]


def test_the_plugin_of_the_page_works_with_arguments_and_switches(tmp_path):
    (tmp_path / "limit.py").write_text(
        re.findall(r"```python\n(.*?)```", (ROOT / "docs/reference/session-plugins.md").read_text(), re.S)[0]
    )
    for entry, count in (({"arguments": {"pods": 3}}, 3), ({}, 2), ({"enabledAllocatable": False}, 4)):
        config = {"actions": "allocate", "tiers": [{"plugins": [{"name": "podlimit", **entry}]}]}
        assert len(bound(cluster(config, *job("j", 4, 1), plugins=[f"{tmp_path}/limit.py:PodLimit"]).fork())) == count


@pytest.mark.parametrize(
    "on_open",
    [
        lambda session: session.add_predicate(lambda task, node: unresolvable("no") if node.name == "n" else None),
        lambda session: session.add_node_order(lambda task, node: len(node.name)),
        lambda session: session.add_batch_node_order(lambda task, nodes: [0, 5]),
        lambda session: session.add_best_node(lambda task, scores: session.node("other")),
    ],
)
def test_a_plugin_can_choose_the_node(on_open):
    engine = cluster(None, OTHER, *job("j"), plugins=plugin(on_open))
    engine.run()
    assert engine.bindings == {"default/j-0": "other"}


def test_event_handlers_hear_of_each_step_and_its_undoing():
    heard = []

    def hear(task):
        heard.append((task.pod.name, task.status, task.node_name))

    mine = plugin(lambda session: session.add_event_handler(hear, hear))
    cluster(conf("allocate", "gang"), *job("j", 2, cpu=3), plugins=mine).step()
    assert heard == [("j-0", "Allocated", "n"), ("j-0", "Pending", "n")]


def test_no_session_is_skipped_while_a_plugin_reads_the_time():
    mine = plugin(lambda s: s.add_allocatable(lambda queue, task: Refusal("Early") if s.now < 7 * SECOND else None))
    engine = cluster(None, *job("j"), plugins=mine)
    engine.run_until(20 * SECOND)
    assert engine.core.pod("default/j-0").status.start_time == 7 * SECOND


@pytest.mark.parametrize(
    "on_open, text",
    [
        (lambda session: 1 / 0, "on_session_open raised ZeroDivisionError"),
        (lambda session: session.add_job_order(lambda job: job.nothing), "job_order raised AttributeError"),
        (
            lambda session: session.add_allocatable(lambda q, t: True),
            "allocatable returned bool, but expected None or a",
        ),
        (
            lambda session: session.add_node_order(lambda t, n: float("nan")),
            "node_order returned NaN, but expected a fin",
        ),
    ],
)
def test_a_plugin_that_breaks_the_contract_is_named(on_open, text):
    with pytest.raises(PluginError, match=f"plugin Mine: {text}"):
        cluster(None, OTHER, *job("j"), plugins=plugin(on_open)).run()


def test_sort_keys_that_cannot_be_compared_are_blamed_on_their_plugin():
    class Mixed:
        name = "mixed"

        def on_session_open(self, session):
            session.add_job_order(lambda each: {"default/j": "5"}.get(each.uid, 0))

    with pytest.raises(PluginError, match=r"mixed.*job_order"):
        cluster(conf("allocate", "gang"), *job("j"), *job("k"), plugins=[Mixed]).run()
