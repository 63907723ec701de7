"""why, whatif and explain on jobs with a network topology or subgroups."""

import json
from pathlib import Path

import pytest
import yaml
from attrs import evolve

from gangsched_framework.hypernodes import NetworkTopology, SubGroupPolicy
from tests.scheduler.cli.command import gangsched
from tests.scheduler.engine.volcano.cluster import amounts, conf, job
from tests.scheduler.engine.volcano.racks import (
    RACK,
    TIERS,
    after,
    hypernode,
    pairs,
    racks,
    racks_of,
    vcjob,
)


@pytest.mark.parametrize(
    ("submitted", "words", "remedy"),
    [
        (vcjob(4, {"highestTierName": "rack"}), "the best, a, has free capacity for 3 of the 4 needed", "raise-tier"),
        (vcjob(5, RACK), "3 of the 5", "soften-topology"),
        (vcjob(4, partitions=pairs(2)), "subgroup w-1 must fit into one HyperNode of tier 1", "raise-tier"),
        (vcjob(6, RACK, minAvailable=4), "3 of the 4 needed", "raise-tier"),
    ],
)
def test_the_answer_names_the_best_hypernode_and_its_remedies_work(submitted, words, remedy):
    cluster = racks(a=3, b=1, c=1)
    engine = after([*cluster, submitted])
    answer = engine.why("j")
    assert (answer.cause, words in answer.summary) == ("topology", True)
    remedies = {each.kind: each for each in answer.remedies}
    assert racks_of(after([*cluster, remedies[remedy].change.workloads[0].manifest]))
    remedies["add-nodes"].apply(engine)
    engine.run()
    assert racks_of(engine)
    assert "HyperNode" in json.dumps(remedies["add-nodes"].document()["change"])


@pytest.mark.parametrize(
    ("fields", "words", "remedy"),
    [
        ({"min_resources": amounts(cpu=4)}, "wants free capacity for its minResources", "raise-tier"),
        ({"min_resources": amounts(cpu=6)}, "wants free capacity for its minResources", "remove-topology"),
        ({"min_task_member": {"master": 1}}, "3 of 4 pods, but not for those that it needs", "raise-tier"),
    ],
)
def test_a_rack_may_hold_enough_pods_and_still_not_do(fields, words, remedy):
    """Only the node b0, in a rack of its own, takes the master."""
    group, master, *workers = job("j", 4, 2, "default", network_topology=NetworkTopology(tier=1), **fields)
    spec = evolve(master.spec, node_selector={"volcano.sh/nodegroup-name": "b"})
    master = evolve(master, spec=spec, labels={"volcano.sh/task-spec": "master"})
    engine = after([*racks(a=3, b=1, c=1), group, master, *workers], config=conf("allocate", *TIERS))
    answer = engine.why("j")
    assert (answer.cause, words in answer.summary) == ("topology", True)
    next(each for each in answer.remedies if each.kind == remedy).apply(engine)
    engine.run()
    assert racks_of(engine)


def test_gangpreempt_is_offered_where_preempt_does_nothing():
    engine = after([*racks(a=2), vcjob(2, name="low")], [vcjob(2, RACK, priorityClassName="high")], actions="preempt")
    [remedy] = (each for each in engine.why("j").remedies if each.kind == "change-config")
    assert ("add the action gangpreempt" in remedy.text, len(remedy.evicts)) == (True, 2)


@pytest.mark.parametrize(
    ("size", "minimum", "cause", "words"),
    [
        (3, 2, "quorum", "2 subgroups of 3 pods and has 1"),
        (4, 0, "quorum", "p-x needs 4"),
        (3, 0, "capacity", "3 pods"),
    ],
)
def test_subgroups_count_in_the_cause(size, minimum, cause, words):
    group, *pods = job("j", 3, 1, "default", sub_groups=(SubGroupPolicy("p", ("part",), size, minimum),))
    answer = after([*racks(a=2), group, *(evolve(pod, labels={"part": "x"}) for pod in pods)]).why("j")
    assert (answer.cause, words in answer.summary) == (cause, True)


def test_explain_keeps_to_the_hypernode():
    engine = after(racks(a=1, b=2))
    engine.apply(vcjob(2, RACK), vcjob(3, RACK, "wide"))
    assert engine.explain("j-w-0").chosen == "b0"
    assert "3 node(s) in no HyperNode that holds the gang" in engine.explain("wide-w-0").message


@pytest.mark.parametrize("command", ["run", "why j", "whatif --add-nodes 1"])
def test_every_command_warns_of_a_constraint_that_does_nothing(command):
    result = gangsched(*command.split(), "-f", "-", stdin=yaml.safe_dump_all([*racks(a=1, b=1), vcjob(2, RACK)]))
    assert "hard networkTopology does nothing" in result.output


def test_nodes_that_whatif_adds_join_the_hypernode_of_their_model():
    config = Path(__file__).resolve().parents[4] / "examples/racks/volcano.conf"
    files = yaml.safe_dump_all([*racks(a=1), vcjob(2, RACK)])
    result = gangsched("whatif", "--add-nodes", "1", "-c", str(config), "-f", "-", stdin=files)
    assert "1 started" in result.stdout


@pytest.mark.parametrize(("selector", "patched"), [("a0", ["a"]), ({"regexMatch": {"pattern": "."}}, [])])
def test_a_hypernode_is_patched_only_if_it_does_not_select_the_new_nodes(selector, patched):
    _, _, _, only_node = racks(a=1)
    answer = after([only_node, hypernode("a", 1, selector), vcjob(2, RACK)]).why("j")
    (change,) = (remedy.change.document() for remedy in answer.remedies if remedy.kind == "add-nodes")
    assert [entry["name"] for entry in change["patch"]] == patched


def test_explain_shows_the_condition_that_the_session_wrote():
    engine = after([*racks(a=1), vcjob(2)], tiers=("gang", "predicates"))
    message = engine.cluster.pods["default/j-w-1"].condition("PodScheduled").message
    assert message
    assert engine.explain("j-w-1").waiting.message == message


def test_a_full_cluster_does_not_hide_the_best_hypernode():
    answer = after([*racks(a=2, b=1), vcjob(1, RACK, "first")], [vcjob(3, RACK)]).why("j")
    assert answer.cause == "capacity"
    assert "the best, a, has free capacity for 2 of the 3 needed" in " ".join(answer.details)


@pytest.mark.parametrize(("change", "node"), [("--add-nodes 1x8gpu", "node-"), ("--delete hypernode/b", "b0")])
def test_nodes_outside_every_hypernode_are_named(change, node):
    config = Path(__file__).resolve().parents[4] / "examples/racks/volcano.conf"
    files = yaml.safe_dump_all([*racks(a=1, b=1), vcjob(2, RACK)])
    result = gangsched("whatif", *change.split(), "-c", str(config), "-f", "-", "-o", "json", stdin=files)
    assert f"no such HyperNode selects them: {node}" in result.stdout
