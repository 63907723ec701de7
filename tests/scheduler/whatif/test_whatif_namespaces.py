"""``-n`` gives its namespace to the manifests of ``--add``, ``--delete`` and ``--fit`` that name none."""

import pytest

from gangsched import Engine, GangschedError, make_pod
from gangsched.cli.cluster_options import ClusterOptions
from gangsched.controllers import Controller
from tests import kueue_manifests as kueue
from tests.scheduler.cli.whatif_answers import document, whatif
from tests.scheduler.why.manifests import GPU, node, obj, pod, quota, template, with_meta
from tests.scheduler.why.situations import app, plain


def in_shop(*manifests):
    return [with_meta(each, namespace="shop") for each in manifests]


def web(replicas):
    return app("Deployment", "web", gpus=1, replicas=replicas)


def rows(answer, effect):
    return [(row["job"], row["bound"]) for row in answer.get(effect, ())]


@pytest.fixture(params=["command", "Python"])
def ask(request, tmp_path):
    """Returns the answer of ``whatif`` by one of its routes, without the empty parts."""

    def by_command(cluster, namespace=None, **changes):
        arguments = [word for name, given in changes.items() for word in (f"--{name}", given)]
        return document(tmp_path, cluster, *arguments, *(["-n", namespace] if namespace else []))

    def in_python(cluster, **keywords):
        engine = Engine()
        engine.apply(cluster)
        return {key: value for key, value in engine.whatif(**keywords).document().items() if value}

    return by_command if request.param == "command" else in_python


def test_an_added_manifest_updates_the_workload_of_that_namespace(ask):
    answer = ask([node("n"), *in_shop(web(6))], add=[web(2)], namespace="shop")
    assert (rows(answer, "displaced"), answer.get("not_judged")) == ([("deployment/shop/web", 2)], None)


def test_a_lone_pod_gets_the_namespace_too(ask):
    assert rows(ask([node("n")], add=[pod("p")], namespace="shop"), "starts") == [("pod/shop/p", 1)]


def test_a_deleted_manifest_means_the_workload_of_that_namespace(ask):
    answer = ask([node("n"), web(1), *in_shop(web(2))], delete=[web(2)], namespace="shop")
    assert ([job for job, _ in rows(answer, "deleted")], answer.get("not_judged")) == (["deployment/shop/web"], None)


def test_copies_count_against_the_quota_of_that_namespace(ask):
    fit = ask([node("n"), *in_shop(quota(3))], fit=[plain(size=1, each=template(1))], namespace="shop")["fit"]
    assert (fit["copies"], fit["cause"]) == (3, "quota")


def test_the_kinds_that_are_read_first_get_the_namespace_and_cluster_wide_ones_none(ask):
    limits = obj("v1", "LimitRange", "gpus", spec={"limits": [{"type": "Container", "max": {GPU: 1}}]})
    added = [kueue.flavor(), *kueue.queue("x", 8), limits, kueue.job("small", "x"), kueue.job("large", "x", gpus=2)]
    answer = ask([kueue.node()], add=added, namespace="shop")
    assert rows(answer, "starts") == [("job/shop/small", 1)]
    assert "namespace" not in str(answer.get("not_judged"))


def test_a_stated_namespace_stays_and_the_answer_says_that_it_disagrees(ask):
    role = obj("rbac.authorization.k8s.io/v1", "ClusterRole", "reader")
    answer = ask([node("n")], add=in_shop(node("m"), role, web(2)), namespace="data")
    assert rows(answer, "starts") == [("deployment/shop/web", 2)]
    assert answer["not_judged"][0] == (
        "Deployment/shop/web: the stated namespace counts here, but kubectl refuses a manifest whose namespace "
        "differs from the given one, which is data"
    )


def test_a_built_pod_keeps_its_namespace_and_the_answer_says_so():
    engine = Engine()
    engine.apply(node("n"))
    answer = engine.whatif(add=make_pod("p").obj(), namespace="shop").document()
    assert rows(answer, "starts") == [("pod/default/p", 1)]
    assert answer["not_judged"][0].startswith("Pod/default/p: the stated namespace counts here")


@pytest.mark.parametrize("change", ["add", "fit"])
@pytest.mark.parametrize(("namespace", "assumed"), [("data", "data"), (None, "default")])
def test_the_answer_names_the_only_namespace_that_has_the_object(ask, change, namespace, assumed):
    cluster = [node("n"), *in_shop(web(2))]
    assert ask(cluster, namespace=namespace, **{change: [web(3)]})["not_judged"] == [
        f"Deployment/{assumed}/web: the manifest names no namespace, so {assumed} is assumed, but the cluster has "
        "that name only in the namespace shop; to mean that object, give its namespace"
    ]
    assert "not_judged" not in ask(cluster, namespace="shop", **{change: [web(3)]})


def test_a_deletion_that_finds_nothing_names_the_namespace_that_has_the_object(tmp_path):
    result = whatif(tmp_path, [node("n"), web(2)], "--delete", [web(2)], "-n", "shop")
    assert result.exit_code == 2
    assert "only in the namespace default; to mean that object, give its namespace" in result.stderr


def test_an_invalid_namespace_is_not_blamed_on_the_file(tmp_path):
    result = whatif(tmp_path, [node("n")], "--add", [web(2)], "-n", "Shop")
    assert (result.exit_code, ".json" in result.stderr, "Shop" in result.stderr) == (2, False, True)


@pytest.mark.parametrize("metadata", [None, [], {"name": "p", "namespace": 3}])
def test_malformed_metadata_still_gets_the_readers_error(metadata):
    engine = Engine()
    with pytest.raises(GangschedError, match="metadata"):
        engine.whatif(add=pod("p") | {"metadata": metadata}, namespace="shop")


def test_the_namespace_of_a_context_applies_and_disagrees_with_no_manifest(tmp_path, monkeypatch):
    load = ClusterOptions.load

    def load_from_context(options, *arguments, **keywords):
        options.namespace = "data"
        return load(options, *arguments, **keywords)

    monkeypatch.setattr(ClusterOptions, "load", load_from_context)
    answer = document(tmp_path, [node("n")], "--add", [pod("p", 1), *in_shop(pod("q", 1))])
    assert (rows(answer, "starts"), answer.get("not_judged")) == ([("pod/data/p", 1), ("pod/shop/q", 1)], None)


def test_a_manifest_without_a_name_is_called_by_its_prefix(ask):
    generated = pod("p") | {"metadata": {"generateName": "sample-", "namespace": "lab"}}
    (caveat,) = ask([node("n")], add=[generated], namespace="shop")["not_judged"]
    assert caveat.startswith("Pod/lab/sample-: the stated namespace counts")


class GrowsCache(Controller):
    """Gives the Deployment ``cache`` a second replica when the node ``new`` comes, or anything is deleted."""

    namespace = None

    def __init__(self):
        self.is_due = False

    def applied(self, obj):
        self.is_due |= obj.name == "new"

    def deleted(self, obj):
        self.is_due = True

    def reconcile(self, client):
        if self.is_due:
            self.is_due = False
            cache = app("Deployment", "cache", gpus=1, replicas=2)
            client.apply(with_meta(cache, namespace=self.namespace) if self.namespace else cache)

    def export_state(self):
        return {"is_due": self.is_due}

    def restore_state(self, state):
        self.is_due = state["is_due"]


@pytest.mark.quick(every=1)
@pytest.mark.parametrize("change", [{"add": [node("new")]}, {"add_nodes": [node("new")]}, {"delete": [web(1)]}])
@pytest.mark.parametrize("stated", [None, "default"])
def test_the_manifests_of_a_controller_do_not_get_the_namespace(change, stated, monkeypatch):
    monkeypatch.setattr(GrowsCache, "namespace", stated)
    engine = Engine(plugins=[GrowsCache])
    engine.apply(node("n"), app("Deployment", "cache", gpus=1, replicas=1), *in_shop(web(1)))
    engine.run()
    answer = engine.whatif(namespace="shop", **change).document()
    assert (rows(answer, "starts"), answer["not_judged"]) == ([("deployment/default/cache", 2)], [])
