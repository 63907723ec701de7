"""A quota keeps what each spec counts for."""

import gc
import weakref
from unittest.mock import patch

from attrs import evolve

from gangsched_framework import resource_quota
from gangsched_framework.objects import PodStatus
from gangsched_framework.pod_requests import StatusAmounts
from gangsched_framework.quantity import UNIT
from gangsched_framework.resource_quota import quota_usage
from gangsched_framework.testing import make_pod


def pod_with_own_spec():
    pod = make_pod("p").requests(cpu=2).obj()
    return evolve(pod, spec=evolve(pod.spec))


def test_a_spec_is_counted_once():
    pod = pod_with_own_spec()
    with patch.object(resource_quota, "limit_usage", wraps=resource_quota.limit_usage) as counting:
        usages = [quota_usage([pod] * count)["requests.cpu"] for count in (1, 3, 1)]
    assert usages == [2 * UNIT, 6 * UNIT, 2 * UNIT]
    assert counting.call_count == 1


def test_a_resized_pod_neither_takes_nor_leaves_the_usage_of_its_spec():
    pod = pod_with_own_spec()
    amounts = {pod.spec.containers[0].name: StatusAmounts(allocated={"cpu": 5 * UNIT})}
    resized = evolve(pod, status=PodStatus(allocated=amounts))
    usages = [quota_usage([each])["requests.cpu"] for each in (resized, pod, resized)]
    assert usages == [5 * UNIT, 2 * UNIT, 5 * UNIT]


def test_the_usage_keeps_no_spec_alive():
    pod = pod_with_own_spec()
    quota_usage([pod])
    spec = weakref.ref(pod.spec)
    del pod
    gc.collect()
    assert spec() is None
