"""The cached answers of DynamicResources. tests/properties/test_claim_answers.py compares them with the oracle."""

from gangsched_plugins.dynamic_resources.allocator import Allocator
from tests.claim_manifests import HOST, claim_template, cluster, gpus, node, outcome, pod


def on(host, name):
    return pod(name, template="one", nodeSelector={HOST: host})


def test_the_next_pod_searches_only_the_node_that_changed(monkeypatch):
    nodes = [each for at in range(40) for each in (node(f"m{at}", "a"), gpus(f"m{at}", 0))]
    engine, searches, search = cluster(*nodes, claim_template("one"), pod("p", template="one")), [], Allocator.search
    assert outcome(engine) == "m0"
    monkeypatch.setattr(Allocator, "search", lambda self: searches.append(None) or search(self))

    engine.apply(pod("q", template="one"))

    assert outcome(engine, "q") == "m1"
    assert len(searches) == 2  # Filter on m0 and Reserve on m1


def test_a_network_device_is_taken_and_freed_for_every_node():
    engine = cluster(gpus(None, 0, name="net", allNodes=True), claim_template("one"), pod("p", template="one"))
    assert outcome(engine) == "n1"

    engine.apply(on("n2", "q"))
    assert "1 cannot allocate all claims, 2 node(s) didn't match" in outcome(engine, "q")

    engine.delete(engine.core.pod("default/p"))
    assert outcome(engine, "q") == "n2"


def test_a_new_slice_is_seen():
    engine = cluster(claim_template("one"), pod("p", template="one"))
    assert "3 cannot allocate all claims" in outcome(engine)

    engine.apply(gpus("n3", 0))

    assert outcome(engine) == "n3"


def test_a_node_that_joins_with_its_slice_is_the_only_new_one_to_search(monkeypatch):
    nodes = [each for at in range(40) for each in (node(f"m{at}", "a"), gpus(f"m{at}", 0))]
    engine, searches, search = cluster(*nodes, claim_template("one"), pod("p", template="one")), [], Allocator.search
    assert outcome(engine) == "m0"
    monkeypatch.setattr(Allocator, "search", lambda self: searches.append(None) or search(self))

    engine.apply(node("first", "a"), gpus("first", 0), pod("q", template="one"))

    assert outcome(engine, "q") == "first"
    assert len(searches) == 3  # Filter on m0 and on the new node, and Reserve
