"""Pods share a column if only unheld images or the names of claims tell them apart, and no user's plugin could."""

import pytest

from gangsched import Engine
from gangsched_framework.api import Columns, filter_by_class, unresolvable
from tests import claim_manifests as claims
from tests.scheduler.why.manifests import conf


def node(name, *images):
    held = [{"names": [image], "sizeBytes": 2**30} for image in images]
    status = {"allocatable": {"cpu": "8", "pods": "9"}, "images": held}
    return {"apiVersion": "v1", "kind": "Node", "metadata": {"name": name}, "status": status}


def pod(name, image, scheduler="default-scheduler"):
    container = {"name": "c", "image": image, "resources": {"requests": {"cpu": "1"}}}
    spec = {"containers": [container], "schedulerName": scheduler}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec}


def placed(engine, *objects):
    engine.apply(*objects)
    engine.run()
    return {key.partition("/")[2]: name for key, name in engine.bindings.items()}


def test_images_that_no_node_holds_share_a_column():
    engine = Engine()
    placed(engine, node("a", "held:1"))
    core = engine.core
    core.snapshot.refresh()  # as a cycle would, to give the node its row
    engine.apply(pod("x", "x:1"), pod("y", "y:1"), pod("z", "held:1"))
    framework = core.frameworks["default-scheduler"]
    x, y, z = (core.columns.of(framework, core.pod(f"default/{name}")) for name in "xyz")
    assert x is y is not z


@pytest.mark.parametrize("scheduler", ["default-scheduler", "volcano"])
def test_an_image_counts_once_a_node_holds_it(scheduler):
    engine = Engine(conf())  # without binpack, Volcano spreads as kube-scheduler does
    first = placed(engine, node("a"), node("b"), pod("x", "x:1", scheduler), pod("y", "y:1", scheduler))
    assert first == {"x": "a", "y": "b"}
    found = placed(engine, node("a", "x:1"), node("b", "y:1"), pod("p", "y:1", scheduler), pod("q", "x:1", scheduler))
    assert (found["p"], found["q"]) == ("b", "a")


class OnlySigned:
    name, locality = "OnlySigned", "node"

    def __init__(self, args, handle):
        pass

    def filter(self, state, pod, node):
        return None if pod.spec.containers[0].image.startswith("signed") else unresolvable("the image is not signed")

    def columns(self, pod, table):
        return Columns(filter=filter_by_class(table.classes.by_labels(()), lambda node: self.filter(None, pod, node)))


def test_a_users_plugin_tells_all_images_apart():
    engine = Engine(plugins=[OnlySigned])
    assert placed(engine, node("a"), pod("x", "signed:1"), pod("y", "other:1")) == {"x": "a"}


def columns_of_pods_with_own_claims(**options):
    engine = claims.cluster(claims.pvc("x"), claims.pvc("y"), **options)
    engine.apply(*(claims.pod(name, pvcs=[name]) for name in "xy"))
    core = engine.core
    return [core.columns.of(core.frameworks["default-scheduler"], core.pod(f"default/{name}")) for name in "xy"]


def test_only_a_users_plugin_tells_pods_apart_by_the_names_of_their_waiting_claims():
    x, y = columns_of_pods_with_own_claims()
    assert x is y is not None

    x, y = columns_of_pods_with_own_claims(plugins=[OnlySigned])
    assert x is not y
