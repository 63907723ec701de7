"""``check_declarations`` accepts true declarations and names a counterexample to false ones."""

import pytest

from gangsched_framework.objects import Pod
from gangsched_framework.status import unschedulable
from gangsched_framework.testing import check_declarations, make_node, make_pod

NODES = [make_node(name).label("team", name).obj() for name in "ab"]
PODS = [make_pod(name).label("team", name).obj() for name in "ab"]


class Team:
    name = "Team"
    locality = "node"

    def __init__(self, args, handle):
        self.snapshot = handle.snapshot

    def sign_pod(self, pod):
        return pod.labels["team"]

    def filter(self, state, pod, node):
        if node.pods or node.labels["team"] != pod.labels["team"]:
            return unschedulable("taken")


def test_true_declarations_pass():
    assert check_declarations(Team, NODES, PODS) is None


@pytest.mark.parametrize(
    ("lie", "message"),
    [
        ({"sign_pod": lambda self, pod: ()}, "sign_pod is equal for default/a and default/b: filter on a gave None"),
        ({"locality": "domain"}, "sign_pod has no effect"),
        ({"score": lambda self, *_: sum(n.pod_count for n in self.snapshot.nodes)}, "a pod on b changes the answer"),
        ({"applies_to": lambda self, spec: False}, "applies_to is False, but filter of default/a on b"),
        (
            {"reserves_always": True, "reserve": lambda *_: unschedulable("no"), "unreserve": lambda *_: None},
            "reserves_always is True, but reserve of default/a on a",
        ),
    ],
)
def test_a_false_declaration_is_named(lie, message):
    with pytest.raises(AssertionError, match=message):
        check_declarations(type("Liar", (Team,), lie), NODES, PODS)


class Stateless:
    stateless = True

    def __init__(self, args, handle):
        self.handle, self.calls = handle, []

    def score(self, state, pod, node):
        return node.pod_count + (node.labels["team"] == pod.labels["team"])


def test_a_stateless_plugin_may_read_the_pod_and_the_node_with_its_pods():
    assert check_declarations(Stateless, NODES, PODS) is None


def test_a_stateless_plugin_may_normalize_and_may_count_a_nodes_pods_at_reserve():
    class Counts(Stateless):
        def score(self, state, pod, node):
            return self.calls.count(node.name) + (node.name == "a")

        def normalize_score(self, state, pod, nodes, scores):
            scores[:] = [100 * score // (1 + sum(scores)) for score in scores]

        def reserve(self, state, pod, node_name):
            self.calls.append(node_name)

        def unreserve(self, state, pod, node_name):
            self.calls.remove(node_name)

    assert check_declarations(Counts, NODES, [*PODS, make_pod("running").node("a").obj()]) is None


def note_call(self, *_):
    self.calls.append(1)


def number_of_calls(self, *_):
    return len(self.calls)


def normalize_by_calls(self, state, pod, nodes, scores):
    note_call(self)
    scores[0] = number_of_calls(self)


@pytest.mark.parametrize(
    ("lie", "message"),
    [
        ({"score": lambda self, *_: len(self.handle.snapshot.nodes)}, "without the other nodes"),
        (
            {
                "pre_score": lambda self, state, pod, nodes: state.write("feasible", len(nodes)),
                "score": lambda self, state, *_: state.read("feasible"),
            },
            "without the other nodes",
        ),
        ({"score": number_of_calls, "reserve": note_call, "unreserve": lambda *_: None}, "binding a pod to a changes"),
        ({"score": number_of_calls, "post_bind": note_call}, "binding a pod to a changes"),
        ({"score": lambda self, *_: len(list(self.handle.lister(Pod).all()))}, "the pending pods"),
        ({"normalize_score": normalize_by_calls}, "a later call for default/b differs: normalize_score on a"),
        ({"score": lambda self, *_: self.calls.append(1) or len(self.calls)}, "a later call for default/b differs"),
        ({"score": lambda self, state, pod, node: len(pod.name)}, "with the name and UID of default/renamed"),
        ({"score": lambda self, state, pod, node: int(pod.uid == PODS[1].uid)}, "with the name and UID of default/b"),
        ({"score": lambda self, *_: int(self.handle.clock.time > 10**12)}, "the time changes the answer"),
        ({"score": lambda self, *_: self.handle.snapshot.nodes[1].pod_count}, "stateless is True, but a pod on b"),
        ({"locality": "global"}, "stateless has no effect beside locality = 'global'"),
    ],
)
def test_a_false_stateless_is_named(lie, message):
    with pytest.raises(AssertionError, match=message):
        check_declarations(type("Liar", (Stateless,), lie), NODES, PODS)


def test_too_few_examples_are_refused():
    with pytest.raises(ValueError, match="two nodes"):
        check_declarations(Team, NODES[:1], PODS)
