"""A user's kind makes a tree, and reads a second object."""

import pytest

from gangsched import Engine, make_node
from gangsched.kinds import CustomKind, Tree, WorkloadKind, as_tree
from gangsched_framework.errors import ConfigurationError, PluginError
from tests.grove_manifests import RACK, loaded, nodes, pod_spec, priority_class, ran, trees

SITE = CustomKind("example.com/v1", "Site")


class Stages(WorkloadKind):
    api, kind, referenced_kinds = "example.com/v1", "Stages", (SITE,)

    def expand(self, workload):
        site = workload.find(SITE, "home")
        stages = [
            Tree(
                f"{workload.name}-{name}",
                workload.role(name, {"spec": spec}, 2, "spec"),
                None,
                site["spec"]["key"] if site else "",
            )
            for name, spec in workload.spec.items()
        ]
        return as_tree(workload, Tree(workload.name, [Tree("inner", stages[-1:]), *stages[:-1]], 1))


def stages(**specs):
    return {"apiVersion": "example.com/v1", "kind": "Stages", "metadata": {"name": "x"}, "spec": specs}


def site(namespace="default"):
    meta = {"name": "home", "namespace": namespace}
    return {"apiVersion": "example.com/v1", "kind": "Site", "metadata": meta, "spec": {"key": RACK}}


def test_a_tree_with_an_optional_child_and_a_later_object():
    engine = ran(stages(a=pod_spec(8), b=pod_spec(8)), site(), *nodes(1, 2, 1), plugins=[Stages])
    assert trees(engine) == {"x": ("", 1, ""), "inner": ("x", 1, ""), "x-b": ("inner", 2, RACK), "x-a": ("x", 2, RACK)}
    assert sorted(engine.bindings.values()) == ["b0", "b1"]


def test_an_object_of_another_namespace_is_not_found():
    assert trees(loaded(stages(a=pod_spec(8)), site("other"), plugins=[Stages]))["x-a"] == ("inner", 2, "")


def test_a_checkpoint_keeps_the_object(tmp_path):
    loaded(site(), plugins=[Stages]).save(tmp_path / "saved")
    engine = Engine.load(tmp_path / "saved", plugins=[Stages])
    engine.apply(stages(a=pod_spec(8)))
    assert trees(engine)["x-a"] == ("inner", 2, RACK)


def test_the_highest_class_of_the_pods_is_the_default():
    manifest = stages(a=pod_spec(1), b=pod_spec(1, priorityClassName="high"))
    cluster = loaded(priority_class("high", 9), manifest, plugins=[Stages]).cluster
    assert {each.priority for each in (*cluster.pods.values(), *cluster.groups.values())} == {9}


def test_without_groups_only_the_pods_remain():
    gates = dict.fromkeys(("GenericWorkload", "CompositePodGroup", "TopologyAwareWorkloadScheduling"), False)
    engine = ran(stages(a=pod_spec(8)), *nodes(1), plugins=[Stages], feature_gates=gates)
    assert (len(engine.bindings), trees(engine)) == (1, {})


def test_mistakes_name_the_kind():
    with pytest.raises(PluginError, match="Site is missing from referenced_kinds"):
        loaded(stages(), plugins=[type("Undeclared", (Stages,), {"referenced_kinds": ()})])
    with pytest.raises(ConfigurationError, match="a tuple of CustomKind"):
        Engine(plugins=[type("Named", (Stages,), {"referenced_kinds": ("Site",)})])


def test_a_child_without_pods_is_left_out_and_holds_nothing_up():
    class WithIdleRole(Stages):
        def expand(self, workload):
            work = Tree("work", workload.role("work", {"spec": pod_spec(8)}, 1, "spec"))
            return as_tree(workload, Tree("x", [Tree("idle", [Tree("none", [])]), work]))

    engine = ran(stages(), *nodes(1), plugins=[WithIdleRole])
    assert (len(engine.bindings), trees(engine)) == (1, {"x": ("", 1, ""), "work": ("x", 1, "")})


class Nested(WorkloadKind):
    """One role below ``levels`` composite groups. Only the root has a minimum."""

    api, kind = "example.com/v1", "Nested"

    def expand(self, workload):
        tree = Tree("leaf", workload.role("work", {"spec": workload.spec["pod"]}, 2, "spec"), 0)
        for level in range(1, workload.spec["levels"]):
            tree = Tree(f"inner-{level}", [tree], 0)
        return as_tree(workload, Tree("top", [tree], workload.spec["minimum"]))


def with_nested(levels, minimum):
    engine = Engine(plugins=[Nested])
    spec = {"levels": levels, "minimum": minimum, "pod": {"containers": [{"name": "main", "image": "x"}]}}
    engine.apply({"apiVersion": Nested.api, "kind": Nested.kind, "metadata": {"name": "job"}, "spec": spec})
    engine.apply(make_node("n").capacity(cpu=1).obj())
    engine.run()
    return engine


@pytest.mark.parametrize(("minimum", "of_each_group"), [(1, 1), (0, None)])
def test_a_minimum_of_0_is_1_below_a_gang(minimum, of_each_group):
    engine = with_nested(levels=2, minimum=minimum)
    assert [group.minimum for group in engine.cluster.groups.values()] == [of_each_group] * 3
    assert len(engine.bindings) == 2


def test_a_very_deep_tree_is_refused_by_its_name():
    with pytest.raises(PluginError, match="the tree top has more than 64 levels"):
        with_nested(levels=1500, minimum=1)
