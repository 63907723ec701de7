"""A mistake in a user's session plugin neither overcommits a node nor outlasts its session."""

import copy
import pickle
from functools import cmp_to_key

import attrs
import numpy as np
import pytest

from gangsched import Engine
from gangsched_framework.errors import PluginError
from gangsched_framework.testing import make_node, make_pod
from gangsched_framework.volcano import NodeInfo, Statement
from tests.scheduler.engine.volcano.cluster import cluster, conf, job

OTHER = make_node("other").capacity(cpu=4, memory="8Gi", pods=9).obj()


def play(on_open, config=None):
    """Run three sessions or more: a gang of two pods arrives, and then two single pods. The last finds no room."""
    plugins = [type("Mine", (), {"on_session_open": lambda self, session: on_open(session)})]
    engine = cluster(config, OTHER, plugins=plugins)
    for objects in (job("a", 2, cpu=2), job("b", cpu=4), job("c", cpu=4)):
        engine.apply(*objects)
        engine.run()
    return engine


def pending(session):
    return [task for task in session.tasks.values() if task.status == "Pending"]


def nothing(session):
    pass


def sort_nodes(session):
    session.nodes.sort(key=lambda node: node.name, reverse=True)
    assert session.node("n").name == "n"
    session.add_job_order(lambda job: {"other": 0}[session.nodes[0].name])  # the order lasts for the session


def change_copies(session):
    node = session.nodes[0]
    for own in (copy.copy(node), attrs.evolve(node), pickle.loads(pickle.dumps(node))):
        assert (type(own), own.idle) == (NodeInfo, node.idle)
        own.idle = ()


def write_and_restore(session):
    node = session.nodes[0]
    idle, node.idle = node.idle, node.allocatable
    node.idle = idle


def try_a_statement(session):
    for task in pending(session):
        discarded, reverted = Statement(session), Statement(session)
        discarded.allocate(task, session.nodes[0])
        discarded.discard()
        reverted.allocate(task, session.nodes[0])
        reverted.revert()


@pytest.mark.parametrize("on_open", [sort_nodes, change_copies, write_and_restore, try_a_statement])
def test_harmless_habits_change_nothing_and_get_no_warning(on_open):
    engine = play(on_open)
    assert (engine.bindings, engine.warnings) == (play(nothing).bindings, [])


def pop_a_task(session):
    session.add_job_order(lambda job: job.tasks.pop().priority)


def forget_the_jobs(session):
    session.jobs.clear()
    session.queues["a"].jobs.clear()


def leave_a_trial(session):
    for task in pending(session):
        session.snapshot.assume(task.pod, "n")


@pytest.mark.parametrize(
    ("on_open", "text"),
    [
        (pop_a_task, "job_order changed an object's tasks, jobs or queues in place; the engine undid that"),
        (forget_the_jobs, "on_session_open changed an object's tasks, jobs or queues in place"),
        (leave_a_trial, "on_session_open left a change in the snapshot, which the engine undid"),
        (lambda session: session.nodes.pop(0), "its own copy and does not restrict the scheduler"),
        (lambda session: [each.tasks.reverse() for each in session.jobs.values()], "reordered a job's tasks"),
    ],
)
def test_a_mistake_is_survived_and_reported(on_open, text):
    engine = play(on_open)
    assert engine.bindings == play(nothing).bindings
    assert [text in each for each in engine.warnings] == [True]


def test_a_changed_request_is_restored():
    def zero(session):
        session.node("gpus").node.allocatable.scalars["nvidia.com/gpu"] = 0

    plugins = [type("Mine", (), {"on_session_open": lambda self, session: zero(session)})]
    engine = cluster(None, make_node("gpus").capacity(gpu=8, pods=9).obj(), *job("j"), plugins=plugins)
    engine.run()
    assert engine.core.world.nodes["gpus"].allocatable.get("nvidia.com/gpu") == 8
    assert "resources in place" in engine.warnings[0]


def test_a_written_field_holds_for_its_session_and_no_longer():
    seen = []

    def keep_n_free(session):
        node = session.node("n")
        seen.append(node.future_idle == node.allocatable)
        node.future_idle = (0,) * len(node.idle)

    engine = play(keep_n_free)
    assert set(engine.bindings.values()) == {"other"}
    assert len(seen) > 2
    assert all(seen)
    assert "on_session_open changed NodeInfo.future_idle" in engine.warnings[0]


def test_a_job_removed_from_its_queue_waits_for_that_session_and_no_longer():
    paused = {"a"}

    def pause(self, session):
        for name in paused:
            session.queues[name].waiting.clear()

    engine = cluster(None, OTHER, *job("first"), plugins=[type("Mine", (), {"on_session_open": pause})])
    engine.run()
    assert not engine.bindings
    assert "on_session_open removed jobs from queue.waiting" in engine.warnings[0]
    paused.clear()
    engine.apply(*job("second"))
    engine.run()
    assert len(engine.bindings) == 2


def hide_held(session):
    for queue in session.queues.values():
        for key in [key for key in queue.waiting if key.name == "held"]:
            del queue.waiting[key]


@pytest.mark.parametrize(
    ("on_open", "bound", "text"),
    [
        (hide_held, ["other"], "refuse a job with session.add_job_valid"),
        (lambda session: session.add_job_valid(lambda _: hide_held(session)), ["held", "other"], "engine undid that"),
    ],
)
def test_only_on_session_open_may_remove_one_of_several_waiting_jobs(on_open, bound, text):
    plugins = [type("Mine", (), {"on_session_open": lambda self, session: on_open(session)})]
    engine = cluster(None, OTHER, *job("held"), *job("other"), plugins=plugins)
    engine.run()
    assert sorted(engine.bindings) == [f"default/{name}-0" for name in bound]
    assert [text in each for each in engine.warnings] == [True]


def test_a_changed_priority_ends_with_its_session_and_keeps_the_other_records():
    priorities, nodes = [], set()

    def age(session):
        nodes.add(session.nodes[0])
        for record in (*session.jobs.values(), *session.tasks.values()):
            priorities.append(record.priority)
            record.priority += 1

    assert play(age).bindings == play(nothing).bindings
    assert (set(priorities), len(nodes)) == ({0}, 1)


def test_a_plugin_that_only_reads_sees_the_same_records_in_each_session():
    seen = []
    play(lambda session: seen.append((session.nodes[0], session.queues["a"])))
    assert len(seen) > 2
    assert len(set(seen)) == 1


def test_an_open_statement_ends_with_its_session():
    tried = []

    def try_once(session):
        if pending(session) and not tried:
            tried.append(pending(session)[0])
            Statement(session).allocate(tried[0], session.nodes[0])

    engine = play(try_once)
    assert {"default/a-0", "default/a-1"} <= engine.bindings.keys()
    assert "left a Statement open" in engine.warnings[0]


def test_the_next_session_has_nothing_of_an_open_statement_in_its_records():
    seen = []

    def evict_once(session):
        victim, node = session.tasks["default/old-0"], session.node("n")
        seen.append((victim.status, node.future_idle, victim.job.queue.allocated))
        if len(seen) == 1:
            Statement(session).evict(victim, pending(session)[0])

    plugin = type("Mine", (), {"on_session_open": lambda self, session: evict_once(session)})
    engine = cluster(None, *job("old", cpu=4, queue="b", node="n"), *job("big", cpu=8), plugins=[plugin])
    engine.run()
    engine.apply(*job("later", cpu=4))
    engine.run()
    assert len(seen) > 1
    assert set(seen) == {seen[0]}
    assert (engine.bindings, engine.evicted) == ({}, {})


def test_a_statement_may_bind_and_its_steps_stay_in_the_snapshot():
    seen = []

    def bind_to_other(session):
        node, statement = session.node("other"), Statement(session)
        for task in pending(session):
            if task.fits(node.idle):
                statement.allocate(task, node)
        statement.commit()
        session.add_job_order(lambda job: seen.append(session.snapshot.node("other").pod_count) or 0)

    engine = play(bind_to_other)
    assert (engine.bindings, engine.warnings) == (
        {"default/a-0": "other", "default/a-1": "other", "default/b-0": "n"},
        [],
    )
    assert set(seen) == {2}


def empty_the_nodes(session):
    def predicate(task, node):
        node.idle = node.future_idle = node.allocatable

    for node in session.nodes:
        predicate(None, node)
    session.add_predicate(predicate)


def shrink_the_tasks(session):
    for task in pending(session):
        task.needs = ()


def bind_without_looking(session):
    statement = Statement(session)
    for task in pending(session):
        statement.allocate(task, session.nodes[0])
    statement.commit()


@pytest.mark.parametrize("on_open", [empty_the_nodes, shrink_the_tasks, bind_without_looking])
def test_a_session_that_would_overcommit_a_node_is_an_error(on_open):
    with pytest.raises(PluginError, match=r"plugin Mine: .* pods that need more cpu than it has free"):
        play(on_open, conf("allocate", "gang"))


@pytest.mark.parametrize("in_tuple", [False, True])
def test_the_comparisons_of_a_sort_key_see_the_plugins_own_nodes(in_tuple):
    lists = []

    def on_open(session):
        own_nodes = session.nodes

        def compare(one, other):
            lists.append(session.nodes is own_nodes)
            return (one.uid < other.uid) - (one.uid > other.uid)

        key = cmp_to_key(compare)
        session.add_job_order((lambda job: (0, key(job))) if in_tuple else key)

    plugins = [type("Mine", (), {"on_session_open": lambda self, session: on_open(session)})]
    engine = cluster(None, OTHER, *job("a", cpu=4), *job("b", cpu=4), *job("c", cpu=4), plugins=plugins)
    engine.run()
    assert engine.bindings.keys() == {"default/b-0", "default/c-0"}
    assert set(lists) == {True}


def test_scores_follow_the_order_in_which_the_plugin_left_the_nodes():
    def on_open(session):
        session.add_node_order(lambda task, node: 5000 * (node.name == "other"))
        session.add_batch_node_order(lambda task, nodes: nodes.reverse() or [1000, 0])

    assert play(on_open).bindings["default/a-0"] == "other"


@pytest.mark.parametrize(
    ("on_open", "text"),
    [
        (lambda s: s.add_best_node(lambda task, scores: scores.clear()), "best_node removed nodes"),
        (lambda s: s.add_batch_node_order(lambda task, nodes: nodes.pop() and [0]), "batch_node_order removed items"),
        (lambda s: s.add_job_order(lambda job: float("nan")), "job_order returned NaN"),
        (lambda s: s.add_task_order(lambda task: ("text", (np.float32("nan"),))), "task_order returned NaN"),
    ],
)
def test_an_answer_that_the_session_cannot_use_is_an_error(on_open, text):
    with pytest.raises(PluginError, match=text):
        play(on_open)


@pytest.mark.parametrize("method", ["tenant_key", "job_key"])
def test_a_key_of_fair_sharing_may_hold_text_but_no_nan(method):
    def run(key):
        engine = Engine(plugins=[type("Mine", (), {"tenant_key": lambda self, _: (), method: lambda self, _: key})])
        engine.apply(OTHER, make_pod("p").obj(), make_pod("q").obj())
        engine.run()
        return engine

    assert len(run(("text", 1.5)).bindings) == 2
    with pytest.raises(PluginError, match=rf"{method} returned \(str, NaN\)"):
        run(("text", np.float64("nan")))
