"""The PreFilter of QueueDRF and HDRF checks only the capability, so the queue alone keeps their other limits."""

import pytest

from gangsched import Engine, make_node, make_pod, make_queue
from gangsched_framework.api import unresolvable
from gangsched_plugins.queue_sort.queue_drf import QueueDRF

NODE = make_node("n").capacity(gpu=8, pods=110).obj()


class OneJobEach(QueueDRF):
    name = "OneJobEach"

    def refuses(self, tenant, request):
        return "the queue has a job" if tenant.running else ""


def pod(name, queue):
    return make_pod(name).requests(gpu=1).in_queue(queue)


def without_pre_filter(sort):
    points = {"queueSort": {"enabled": [{"name": sort}]}, "preFilter": {"disabled": [{"name": sort}]}}
    kind = {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration"}
    return kind | {"profiles": [{"plugins": points}]}


def test_a_subclass_keeps_its_limit_without_the_inherited_pre_filter():
    engine = Engine(without_pre_filter("OneJobEach"), plugins=[OneJobEach])
    engine.apply(NODE, make_queue("a").obj(), pod("first", "a").obj(), pod("second", "a").obj())
    engine.run()
    assert list(engine.bindings) == ["default/first"]


@pytest.mark.parametrize(
    "options", [{"config": without_pre_filter("HDRF")}, {"policy": "hdrf", "plugins": ["DefaultPreemption"]}]
)
def test_hdrf_serves_no_queue_with_a_conflicting_path(options):
    engine = Engine(**options)
    engine.apply(NODE, (make_queue(name).hierarchy("root/lab", "1/1").obj() for name in "ab"))
    engine.apply(pod("runs", "b").node("n").obj(), pod("urgent", "b").priority(9).obj(), pod("other", "a").obj())
    engine.run()
    assert list(engine.bindings) == ["default/other"]


class OnlyOnSpare(QueueDRF):
    name = "OnlyOnSpare"

    def pre_filter(self, state, pod, nodes):
        return frozenset(["spare"]), None


def test_a_subclass_with_its_own_pre_filter_chooses_nodes_and_keeps_the_capability():
    engine = Engine(plugins=[OnlyOnSpare])
    engine.apply(NODE, make_node("spare").capacity(gpu=8, pods=110).obj(), make_queue("a").capability(gpu=1).obj())
    engine.apply(pod("first", "a").obj())
    engine.run()
    engine.apply(pod("urgent", "a").priority(9).obj())
    engine.run()
    assert dict(engine.bindings) == {"default/first": "spare"}


class OnlyOnTested(QueueDRF):
    name = "OnlyOnTested"

    def filter(self, state, pod, node):
        return None if "tested" in node.node.labels else unresolvable("not tested")


def test_any_event_wakes_the_pod_that_a_subclass_has_filtered():
    engine = Engine(plugins=[OnlyOnTested], retry="backoff")
    engine.apply(NODE, pod("job", "default").obj())
    engine.run_until("20s")
    engine.apply(make_node("n").capacity(gpu=8, pods=110).label("tested", "yes").obj())
    engine.run_until("40s")
    assert list(engine.bindings) == ["default/job"]
