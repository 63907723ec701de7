"""The reader accepts the fields of the newest API, and refuses what its server refuses."""

import pytest

from gangsched import Engine, GangschedError
from tests.scheduler.why.manifests import dumped, job, node, obj, pod

LIMITS = {"cpu": 1, "swap": "1Gi"}


def limited(container, **spec):
    made = pod("p", 0, **spec)
    made["spec"]["containers"][0]["resources"] = container
    return made


def applied(*manifests):
    engine = Engine()
    engine.apply(node("n"), *manifests)
    engine.run()
    return engine


@pytest.mark.parametrize(
    "manifest",
    [
        limited({"limits": LIMITS}),
        dumped(limited({"limits": LIMITS})),
        limited({"limits": {"cpu": 1}}, resources={"limits": {"pids": 512, "swap": "1Gi"}}),
    ],
)
def test_a_limit_of_swap_or_of_processes_is_no_request(manifest):
    engine = applied(manifest)
    assert (dict(engine.bindings), engine.warnings) == ({"default/p": "n"}, [])
    assert list(engine.core.pod("default/p").spec.containers[0].requests) == ["cpu"]


@pytest.mark.parametrize(
    ("container", "message"),
    [
        ({"requests": {"swap": "1Gi"}}, "requests.swap: swap can only be limited"),
        ({"limits": {"pids": 512}}, "limits.pids: pids can only be limited for a whole pod"),
    ],
)
def test_they_are_refused_elsewhere(container, message):
    with pytest.raises(GangschedError, match=message):
        applied(limited(container))


def test_a_rule_of_a_failure_policy_may_have_a_name():
    named = job("j", 1)
    rule = {"name": "fatal", "action": "FailJob", "onExitCodes": {"operator": "In", "values": [42]}}
    named["spec"]["podFailurePolicy"] = {"rules": [rule]}
    engine = applied(named)
    assert (len(engine.bindings), engine.warnings) == (1, [])


def test_a_counter_that_depends_on_the_claim_is_named_as_not_modelled():
    counters = {"counterSet": "card", "counters": {"memory": {"valueFrom": {"capacityName": "memory"}}}}
    pool = {"name": "n", "generation": 1, "resourceSliceCount": 1}
    devices = [{"name": "d", "consumesCounters": [counters]}]
    spec = {"driver": "gpu.example.com", "nodeName": "n", "pool": pool, "devices": devices}
    (warning,) = applied(obj("resource.k8s.io/v1", "ResourceSlice", "s", spec=spec)).warnings
    assert "valueFrom: the field is not modelled" in warning


def test_only_the_alpha_version_allows_a_basic_composite_group_that_is_evicted_whole():
    spec = {
        "schedulingPolicy": {"basic": {}},
        "disruptionMode": {"all": {}},
        "workloadRef": {"workloadName": "w", "templateName": "t"},
    }
    (warning,) = applied(obj("scheduling.k8s.io/v1alpha3", "CompositePodGroup", "top", spec=spec)).warnings
    assert "Kubernetes 1.38 refuses the disruption mode all without a gang" in warning
    with pytest.raises(GangschedError, match=r"spec\.disruptionMode: disruptionMode\.all needs a gang"):
        applied(obj("scheduling.k8s.io/v1beta1", "CompositePodGroup", "top", spec=spec))
