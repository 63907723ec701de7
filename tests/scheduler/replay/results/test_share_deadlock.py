"""The warning about gangs that Proportion's limit keeps off an idle cluster."""

from __future__ import annotations

import re

import pytest

from gangsched import engine_at, replay_trace
from gangsched_framework.objects import QUEUE_NAME, Queue
from gangsched_framework.testing import make_composite_pod_group, make_node, make_pod, make_pod_group

GPU = "nvidia.com/gpu"
on_both_paths = pytest.mark.parametrize("full_engine", [False, True])


def gang(name, queue, gpus=6, pods=3, **more):
    return {"name": name, "queue": queue, "submit": 0, "duration": 3600, "gpus": gpus, "pods": pods, **more}


RIVALS = [gang("a", "vision"), gang("b", "speech")]


def played(trace, nodes="1x8gpu", policy="proportion", **options):
    """The names in the warning about a deadlock, or None, and how many jobs have started."""
    notes = []
    run = replay_trace(trace, nodes, policy=policy, on_note=notes.append, **options)
    named = [note.partition("deadlock of ")[2].partition(":")[0] for note in notes if "deadlock" in note]
    assert len(named) <= 1
    return next(iter(named), None), sum(job["placed"] is not None for job in run.whole_jobs)


@on_both_paths
def test_two_gangs_above_their_shares_are_named_and_drf_starts_them(full_engine):
    assert played(RIVALS, full_engine=full_engine) == ("a and 1 other job", 0)
    assert played(RIVALS, policy="drf", full_engine=full_engine) == (None, 2)


@on_both_paths
@pytest.mark.parametrize("capability, started", [({}, 3), ({GPU: 6 * 10**9}, 2)])
def test_the_advice_ends_the_deadlock_and_keeps_a_capability(capability, started, full_engine):
    jobs, notes = [*RIVALS, gang("large", "vision", 7, 1)], []
    options = {"queues": [Queue("vision", capability=capability), Queue("speech")], "full_engine": full_engine}
    replay_trace(jobs, "1x8gpu", policy="proportion", on_note=notes.append, **options)
    (text,) = (note for note in notes if "deadlock" in note)
    policy, plugins = re.search(r"--policy (\w+)", text)[1], re.findall(r"--plugin (\w+)", text)
    assert played(jobs, policy=policy, plugins=plugins, **options) == (None, started)


@on_both_paths
def test_the_first_advice_is_to_borrow_and_starts_every_job(full_engine):
    (text,) = replay_trace(RIVALS, "1x8gpu", policy="proportion", full_engine=full_engine).summary["warnings"]
    argument = re.search(r"--plugin-arg (\S+); or else ", text)[1]
    assert played(RIVALS, plugin_args=argument, full_engine=full_engine) == (None, 2)


@pytest.mark.parametrize("plugins", [[], ["Proportion"]])
def test_volcanos_sessions_are_not_told_to_borrow(plugins):
    nodes, options = [make_node("n").capacity(gpu=10, pods=110).obj()], {"policy": "volcano", "plugins": plugins}
    texts = replay_trace(RIVALS, nodes, **options).summary["warnings"]
    texts.append(str(engine_at(RIVALS, "1m", nodes=nodes, **options).why("a")))
    assert any("deadlock of" in text for text in texts)
    assert not any("Proportion.borrow" in text for text in texts)


def test_a_job_whose_name_is_a_number_is_called_a_job():
    assert played([gang("3", "vision"), gang("4", "speech")]) == ("job 3 and 1 other job", 0)


@on_both_paths
@pytest.mark.parametrize(
    "jobs, nodes, named",
    [
        ([gang("a", "vision", 12), gang("b", "speech", 12)], "1x8gpu", None),
        ([gang("a", "vision", 15), gang("b", "speech", 15)], "2x8gpu", None),  # a node holds only one pod of 5 GPUs
        ([gang("a", "vision", 12), gang("b", "speech")], "1x8gpu", "b"),
    ],
)
def test_a_job_that_is_too_large_is_not_named(jobs, nodes, named, full_engine):
    assert played(jobs, nodes, full_engine=full_engine) == (named, 0)


@on_both_paths
def test_a_job_above_its_queues_capability_is_not_named(full_engine):
    queues = [Queue("vision", capability={GPU: 5 * 10**9}), Queue("speech", guarantee={GPU: 10**9})]
    assert played(RIVALS, queues=queues, full_engine=full_engine) == ("b", 0)


def test_a_job_of_a_closed_queue_is_not_named():
    assert played(RIVALS, queues=[Queue("vision", state="Closed"), Queue("speech")]) == ("b", 0)


@on_both_paths
@pytest.mark.parametrize("until", ["30m", "2h"])
def test_a_deadlock_is_named_even_while_another_job_runs(until, full_engine):
    jobs = [gang("small", "vision", 1, 1), *RIVALS]
    assert played(jobs, until=until, full_engine=full_engine) == ("a and 1 other job", 1)


@on_both_paths
def test_a_cut_replay_names_no_job_that_will_start(full_engine):
    jobs = [gang("first", "speech", 3), gang("second", "speech", 3), gang("a", "vision")]
    assert played(jobs, until="30m", full_engine=full_engine) == (None, 1)
    assert played(jobs, full_engine=full_engine) == (None, 3)


def tree(queue):
    """Three children of 3 GPUs, of which two must run."""
    yield make_composite_pod_group(queue).min_group_count(2).annotation(QUEUE_NAME, queue).obj()
    for child in (f"{queue}-{number}" for number in range(3)):
        yield make_pod_group(child).min_count(1).parent(queue).obj()
        yield make_pod(child).requests(gpu=3).in_group(child).obj()


@pytest.mark.parametrize("retry", ["on-release", "backoff"])
@pytest.mark.parametrize("service, named", [(1, "vision and 1 other job"), (3, None)])
def test_a_tree_counts_with_its_minimum_beside_what_runs_for_ever(service, named, retry):
    present = [make_node("n").capacity(gpu=8, pods=110).obj(), make_pod("web").requests(gpu=service).node("n").obj()]
    events = [{"gangsched_trace": 1}, {"t": 0, "add": [*present, *tree("vision"), *tree("speech")]}]
    assert played(events, None, queues=[Queue("vision"), Queue("speech")], retry=retry)[0] == named


@on_both_paths
def test_the_order_without_the_limit_starts_both_gangs(full_engine):
    plugins = {"queueSort": {"enabled": [{"name": "Proportion"}]}, "preFilter": {"disabled": [{"name": "Proportion"}]}}
    config = {
        "apiVersion": "kubescheduler.config.k8s.io/v1",
        "kind": "KubeSchedulerConfiguration",
        "profiles": [{"plugins": plugins}],
    }
    assert played(RIVALS, policy=None, config=config, full_engine=full_engine) == (None, 2)
