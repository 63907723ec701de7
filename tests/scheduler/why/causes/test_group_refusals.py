"""``why`` and ``--causes`` read the plugin and the category of a group's refusal."""

import pytest

from gangsched import Engine, replay_trace
from gangsched_framework.api import ConfigurationError, Placement, unschedulable
from tests.scheduler.replay import traces
from tests.tree_builders import gang, node, tree


def refusing(name, **declared):
    def placement_feasible(self, state, group, progress):
        is_placed = not progress.remaining and progress.scheduled >= group.group.required
        return unschedulable("not today") if group.key.name == name and is_placed else None

    return type("Picky", (), {"placement_feasible": placement_feasible, **declared})


def why(job, plugin):
    engine = Engine(plugins=[plugin])
    engine.apply(node("n1", 4, rack="a"), node("n2", rack="b"), job)
    engine.run()
    return engine.why("t")


def causes(*objects, **options):
    events = [traces.HEADER, *(traces.add(0, each) for each in objects), traces.add(100, traces.pod("last"))]
    split = replay_trace(events, causes=True, quiet=True, until=100, **options).summary["causes"]
    return [name for name, each in split.items() if each["job_seconds"]]


@pytest.mark.parametrize(
    ("job", "refused"),
    [
        (gang("t", 8, 8, minimum=1), "t"),
        (gang("t", 8, topology="rack"), "t"),
        (tree("t", 2, gang("a", 1), gang("b", 1)), "t"),
        (tree("t", 2, gang("a", 1), gang("b", 1)), "b"),
    ],
    ids=["beside a pod without room", "in the second placement", "a root", "a child"],
)
def test_why_names_the_plugin_that_refuses_a_group(job, refused):
    answer = why(job, refusing(refused))
    assert (answer.cause, answer.summary) == ("constraint", f"plugin Picky refuses group {refused}: not today.")
    assert answer.failed_group.endswith(f"/{refused}")


@pytest.mark.parametrize("placements", [(), (Placement("small", (0,)),)])
def test_why_names_the_generator_whose_placements_have_no_room(placements):
    class Narrow:
        def generate_placements(self, state, group, parent):
            return placements, None

    assert why(gang("t", 8), Narrow).summary.startswith("plugin Narrow refuses group t: ")


@pytest.mark.parametrize(
    ("declared", "of_why", "of_causes"),
    [({}, "constraint", "other"), ({"refusal_category": "quota"}, "queue", "queue")],
)
def test_both_tools_follow_the_declared_category(declared, of_why, of_causes):
    plugin = refusing("t", **declared)
    assert why(gang("t", 1), plugin).cause == of_why
    assert causes(traces.node("n"), traces.group("t", 1), traces.pod("p", "1", "t"), plugins=[plugin]) == [of_causes]


def test_a_group_that_is_short_of_its_min_resources_waits_for_capacity():
    spec = {"minMember": 1, "minResources": {"cpu": 5}}
    group = {"apiVersion": "scheduling.x-k8s.io/v1alpha1", "kind": "PodGroup", "metadata": {"name": "t"}, "spec": spec}
    member = traces.pod("p")
    member["metadata"]["labels"] = {"scheduling.x-k8s.io/pod-group": "t"}
    assert causes(traces.node("n", "4"), group, member) == ["capacity"]


def test_an_unknown_category_is_an_error():
    with pytest.raises(ConfigurationError, match="refusal_category is 'qouta', but expected one of fit, "):
        Engine(plugins=[refusing("t", refusal_category="qouta")])
