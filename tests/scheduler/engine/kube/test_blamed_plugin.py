"""Which plugin a group's failure names if the group fits in none of its placements."""

import pytest

from gangsched import Engine
from gangsched_framework.placement import Placement
from gangsched_framework.status import unschedulable
from tests.scheduler.engine.kube.cycles.harness import leaf, node, pod

SIZES = {"small": 1, "large": 4, "larger": 8}
NEEDED_CPUS = 2


def refusing(name, node_name):
    """Make a plugin with a rule of its own, which refuses the group once it has a pod on this node."""

    class Refusing:
        def __init__(self, args, handle):
            self.snapshot = handle.snapshot

        def placement_feasible(self, state, group, progress):
            return unschedulable("not there") if self.snapshot.node(node_name).pods else None

    Refusing.name = name
    return Refusing


def offering(*node_names):
    class Offers:
        def generate_placements(self, state, group, parent):
            return tuple(Placement(name, (name,)) for name in node_names), None

    return Offers


def blamed(node_names, plugins, topology=""):
    engine = Engine(plugins=plugins)
    engine.apply(node(name, SIZES[name], rack=str(at)) for at, name in enumerate(node_names))
    engine.apply(leaf("g", 1, topology=topology), pod("p", "g", NEEDED_CPUS))
    return engine.step().root.plugin


@pytest.mark.parametrize(
    ("node_names", "plugin"),
    [
        (["small"], "GangScheduling"),
        (["large"], "Second"),
        (["small", "large"], "Second"),
        (["large", "larger"], "Second"),
        (["small", "larger", "large"], "First"),
    ],
)
def test_the_first_refusal_by_another_rule_than_the_fit_is_to_blame(node_names, plugin):
    plugins = [refusing(name, on) for name, on in (("First", "larger"), ("Second", "large")) if on in node_names]
    assert blamed(node_names, plugins, topology="rack") == plugin


@pytest.mark.parametrize(
    ("offered", "plugin"), [((), "Offers"), (("small",), "Offers"), (("large",), "Rule"), (("small", "large"), "Rule")]
)
def test_a_generator_with_its_own_rule_is_to_blame_only_for_a_lack_of_room(offered, plugin):
    assert blamed(SIZES, [offering(*offered), refusing("Rule", "large")]) == plugin
