"""A pod's ``namespaceSelector`` finds a namespace by its name, with or without a manifest of that namespace."""

import pytest

from tests.scheduler.host.running import places, ran, then
from tests.scheduler.why.manifests import node, obj, pod

NAME = "kubernetes.io/metadata.name"
DATABASE = {"namespace": "data", "labels": {"app": "db"}}


def having(key, operator, *values):
    return {"matchExpressions": [{"key": key, "operator": operator, "values": list(values)}]}


def term(selector):
    pods = {"matchLabels": DATABASE["labels"]}
    return {"topologyKey": "kubernetes.io/hostname", "labelSelector": pods, "namespaceSelector": selector}


def requiring(name, kind, selector):
    return pod(name, 0, affinity={kind: {"requiredDuringSchedulingIgnoredDuringExecution": [term(selector)]}})


@pytest.mark.parametrize("namespaces", [[], [obj("v1", "Namespace", "data")]], ids=["no manifest", "manifest"])
@pytest.mark.parametrize(
    ("selector", "matches"),
    [
        ({"matchLabels": {NAME: "data"}}, True),
        ({"matchLabels": {NAME: "other"}}, False),
        ({"matchLabels": {NAME: "data", "team": "x"}}, False),
        (having(NAME, "In", "data", "other"), True),
        (having(NAME, "NotIn", "kube-system"), True),
        (having(NAME, "NotIn", "data"), False),
    ],
)
class TestSelectorByName:
    def test_affinity(self, namespaces, selector, matches):
        engine = ran(node("a"), *namespaces, pod("db", 0, meta=DATABASE))
        assert bool(places(then(engine, requiring("web", "podAffinity", selector)))["web"]) == matches

    @pytest.mark.parametrize("order", [list, reversed])
    def test_anti_affinity_whichever_pod_comes_first(self, namespaces, selector, matches, order):
        first, second = order([pod("db", 0, meta=DATABASE), requiring("web", "podAntiAffinity", selector)])
        assert len(then(ran(node("a"), *namespaces, first), second).bindings) == (1 if matches else 2)

    def test_preference(self, namespaces, selector, matches):
        weighted = [{"weight": 100, "podAffinityTerm": term(selector)}]
        web = pod("web", 0, affinity={"podAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": weighted}})
        engine = ran(node("a"), node("b"), *namespaces, pod("db", 0, 8, DATABASE, nodeName="b"), web)
        assert places(engine)["web"] == ("b" if matches else "a")


def test_pods_that_differ_only_in_the_selected_name_share_no_result():
    pods = [requiring(name, "podAffinity", having(NAME, "In", name)) for name in ("cache", "data", "logs")]
    engine = then(ran(node("a"), pod("db", 0, meta=DATABASE)), *pods)
    assert sorted(engine.bindings) == ["data/db", "default/data"]


def test_the_labels_of_a_later_manifest_count():
    selector = {"matchLabels": {NAME: "data"}, **having("private", "DoesNotExist")}
    engine = then(ran(node("a"), pod("db", 0, meta=DATABASE)), requiring("early", "podAffinity", selector))
    engine.apply(obj("v1", "Namespace", "data", {"labels": {"private": "yes"}}))
    assert sorted(then(engine, requiring("late", "podAffinity", selector)).bindings) == ["data/db", "default/early"]
