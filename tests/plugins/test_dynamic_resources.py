"""Device allocation, selectors and the simulated claim controller, through the Engine."""

import json
import re

import pytest

from gangsched import Engine, replay_trace
from gangsched.manifests.allocation import allocation_manifest
from gangsched_framework.claims.devices import Device, ResourceClaim
from gangsched_plugins.dynamic_resources import allocator
from gangsched_plugins.dynamic_resources.cel import Selector
from tests.claim_manifests import (
    BASE,
    DRIVER,
    HOST,
    RESOURCE,
    ZONE,
    claim,
    claim_template,
    cluster,
    devices_of,
    gang,
    gpus,
    manifest,
    nodes_with,
    outcome,
    pod,
    stored,
    want,
)

CANNOT = "3 cannot allocate all claims"
NUMA = f'device.attributes["{DRIVER}"].numa'
SAME, DISTINCT = ([{kind: f"{DRIVER}/numa"}] for kind in ("matchAttribute", "distinctAttribute"))
TAINTED = {"taints": [{"key": "hot", "effect": "NoSchedule"}]}
HELD = {
    "devices": {"results": [{"request": "r0", "driver": DRIVER, "pool": "n1", "device": "g0"}]},
    "nodeSelector": nodes_with(HOST, "n1"),
}
HOLDER = claim("h") | {"status": {"allocation": HELD}}
MEMORY = [{"name": "card", "counters": {"memory": {"value": 8}}}]


def partition(size):
    return {"consumesCounters": [{"counterSet": "card", "counters": {"memory": {"value": size}}}]}


def numas(*values):
    return {"attributes": {"numa": {"ints": list(values)}}}


CASES = {
    "count": ([gpus("n1", 0), gpus("n2", 0, 0), claim("c", want(2))], "n2/g0 n2/g1"),
    "taken": ([gpus("n1", 0), HOLDER, claim("c")], CANNOT),
    "admin access": ([gpus("n1", 0), HOLDER, claim("c", want(adminAccess=True))], "n1/g0"),
    "all": ([gpus("n1", 0, 0), HOLDER, gpus("n3", 0, 1), claim("c", want("all"))], "n3/g0 n3/g1"),
    "match": ([gpus("n1", 0, {}, 1, 1), claim("c", want(2), constraints=SAME)], "n1/g2 n1/g3"),
    "match across requests": ([gpus("n1", 0, 1, 1), claim("c", want(), want(), constraints=SAME)], "n1/g1 n1/g2"),
    "distinct": ([gpus("n1", 0, 0, 1), claim("c", want(2), constraints=DISTINCT)], "n1/g0 n1/g2"),
    "lists match in a value of all": (
        [gpus("n1", numas(0, 1), numas(1, 2), numas(0, 2), 1), claim("c", want(3), constraints=SAME)],
        "n1/g0 n1/g1 n1/g3",
    ),
    "lists of two types": (
        [gpus("n1", numas(1), {"attributes": {"numa": {"bools": [True]}}}), claim("c", want(2), constraints=SAME)],
        CANNOT,
    ),
    "distinct lists are disjoint": (
        [gpus("n1", numas(0, 1), numas(1, 2), 3, 0, numas(4, 5)), claim("c", want(3), constraints=DISTINCT)],
        "n1/g0 n1/g2 n1/g4",
    ),
    "a list in a selector": (
        [gpus("n1", numas(0), 1, numas(1, 2)), claim("c", want(cel=f"{NUMA} == [1, 2]"))],
        "n1/g2",
    ),
    "includes": (
        [gpus("n1", numas(0, 2), 0, numas(0, 1), 1), claim("c", want("all", cel=f"{NUMA}.includes(1)"))],
        "n1/g2 n1/g3",
    ),
    "backtracking": ([gpus("n1", 0, 1), claim("c", want(), want(cel=f"{NUMA} == 0"))], "n1/g1 n1/g0"),
    "fallback": ([gpus("n2", 0), claim("c", [want(2), want()])], "n2/g0"),
    "first choice scores higher": ([gpus("n1", 0), gpus("n3", 0, 0), claim("c", [want(2), want()])], "n3/g0 n3/g1"),
    "taint": ([gpus("n1", TAINTED, 0), claim("c")], "n1/g1"),
    "toleration": ([gpus("n1", TAINTED), claim("c", want(tolerations=[{"operator": "Exists"}]))], "n1/g0"),
    "counters": ([gpus("n1", *map(partition, (8, 4, 4)), sharedCounters=MEMORY), claim("c", want(2))], "n1/g1 n1/g2"),
    "incomplete pool": ([gpus("n1", 0, pool={"name": "x", "resourceSliceCount": 2}), claim("c")], CANNOT),
    "old generation": ([gpus("n1", 0), gpus("n1", name="x", pool={"name": "n1", "generation": 2}), claim("c")], CANNOT),
    "binding conditions": ([gpus("n1", {"bindingConditions": ["Ready"]}), claim("c")], CANNOT),
    "class missing": ([claim("c", want(deviceClassName="tpu"))], "request r0: device class tpu does not exist"),
    "too many": ([claim("c", want(33))], "33 exceeds the claim limit of 32"),
    "one short": ([gpus("n1", *[0] * 31), claim("c", *[want()] * 32)], CANNOT),
    "selector error": (
        [gpus("n1", {}), claim("c", want(cel=f"{NUMA} == 0"))],
        "claim default/c: selector #0: CEL runtime error: no such key: numa",
    ),
}


@pytest.mark.parametrize("manifests,expected", CASES.values(), ids=CASES)
def test_one_claim(manifests, expected):
    engine = cluster(*manifests, pod("p", claims="c"))
    said = outcome(engine)
    if expected.startswith("n"):
        assert (said, devices_of(engine, "c")) == (expected[:2], expected)
    else:
        assert expected in said


INCOMPLETE = gpus("n1", 0, pool={"name": "x", "resourceSliceCount": 2})
INVALID = gpus("n1", partition(1))


@pytest.mark.parametrize(
    "bad,request_,version,expected",
    [
        (INCOMPLETE, want("all"), "1.38", "n2"),
        (INVALID, want("all"), "1.38", "n2"),
        (INCOMPLETE, want("all"), "1.37", f"resource pool {DRIVER}/x is currently being updated"),
        (INCOMPLETE, [want(), want("all")], "1.38", "n2"),
    ],
)
def test_a_bad_pool_keeps_a_claim_for_all_devices_off_its_node(bad, request_, version, expected):
    others = [gpus("n1", 0, name="good", pool={"name": "good"}), gpus("n2", 0)]
    engine = cluster(bad, *others, claim("c", request_), pod("p", claims="c"), emulated_version=version)
    assert outcome(engine).endswith(expected)


def test_a_claim_for_all_devices_starts_once_the_pool_is_complete():
    engine = cluster(INCOMPLETE, claim("c", want("all")), pod("p", claims="c"))
    assert f"1 claim default/c, request r0: asks for all devices, but resource pool {DRIVER}/x" in outcome(engine)
    engine.apply(gpus("n1", {"name": "g1"}, name="rest", pool={"name": "x", "resourceSliceCount": 2}))
    assert (outcome(engine), devices_of(engine, "c")) == ("n1", "x/g0 x/g1")


def test_the_refusal_for_a_bad_pool_names_each_pods_own_claim():
    engine = cluster(INCOMPLETE, claim("c", want("all")), claim("d", want("all")))
    engine.apply(pod("p", claims="c"), pod("q", claims="d"))
    assert "1 claim default/c, request r0" in outcome(engine, "p")
    assert "1 claim default/d, request r0" in outcome(engine, "q")


def test_a_checkpoint_keeps_lists(tmp_path):
    cluster(gpus("n1", numas(0, 1), numas(2), numas(1, 3))).save(tmp_path / "saved")
    engine = Engine.load(tmp_path / "saved")
    engine.apply(claim("c", want(2), constraints=SAME), pod("p", claims="c"))
    assert (outcome(engine), devices_of(engine, "c")) == ("n1", "n1/g0 n1/g2")
    assert not engine.warnings


def test_the_search_is_bounded(monkeypatch):
    monkeypatch.setattr(allocator, "MAX_STEPS", 200)
    engine = cluster(gpus("n1", *[0, 1] * 15), claim("c", want(8), want(8), constraints=SAME), pod("p", claims="c"))
    assert "node n1: timed out trying to allocate devices" in outcome(engine)


@pytest.mark.parametrize(
    "expression,expected",
    [
        ("device.driver == 'd' && A.model in ['H100'] && A.ok", True),
        ("A.model.lowerAscii().matches('^h1') && A.model.startsWith('H')", True),
        ("C.memory.compareTo(quantity('2k')) >= 0 && C.memory == quantity('2Ki')", True),
        ("C.memory.sub(1).isLessThan(quantity('1Ki'))", False),
        ("A.v.isGreaterThan(semver('1.9.5')) && A.v.isGreaterThan(semver('1.10.0-rc.1')) && A.v.minor() == 10", True),
        ("!has(device.attributes['other'].x) && 'model' in A && !('x' in A) && has(A.ok)", True),
        ("cel.bind(a, A, a.ok && ['H100'].exists(m, m == a.model))", True),
        ("device.driver == 'other' && A.x == 1", False),
        ("A.x == 1 || A.ok", True),
        ("has(A.x) && [1].filter(i, i == A.x).size() == 1", False),
        ("A.?x.orValue(true) && A[?'model'].hasValue() && A.?x.or(A.?model).value() == 'H100'", True),
        ("device.attributes[?'other'].x.hasValue() || has(device.attributes[?'d'].x) || A.?x == A.?ok", False),
        ("A.model.matches('^H.?00$') // isn't rewritten\n && A.?ok.orValue(false)", True),
        ("A.?x.value()", "CEL runtime error: optional.none() dereference"),
        ("A.model == 100 || A.model in [100] || A.ok == 1 || device.allowMultipleAllocations", False),
        ("A.v.minor() > 9.5 && A.v == semver('v1.10', true) && A.model.substring(1).replace('0', '') == '1'", True),
        ("A.model.includes('H100') && A.v.includes(semver('1.10.0')) && A.?ok.orValue([]).includes(true)", True),
        ("A.model.includes('H1') || A.ok.includes(1) || A.v.includes('1.10.0')", False),
        ("A.x.includes(1)", "CEL runtime error: no such key: x"),
        ("A.model", "CEL runtime error: the result is not a bool"),
        ("A.model.nope()", "CEL runtime error: undeclared reference to 'nope', which is misspelt or not supported"),
        ("1 ) 2", "CEL compile error: invalid or unsupported syntax at 1:3"),
        ("[1,2,3,4].all(i, " * 8 + "true" + ")" * 8, "CEL runtime error: cost limit exceeded"),
    ],
)
def test_selectors(expression, expected, monkeypatch):
    monkeypatch.setattr("gangsched_plugins.dynamic_resources.cel.MAX_ITERATIONS", 20)
    attributes = {"d/model": ("string", "H100"), "d/ok": ("bool", True), "d/v": ("version", "1.10.0")}
    device = Device(("d", "pool", "g0"), attributes=attributes, capacity={"d/memory": 2048 * 10**9})
    expression = re.sub(r"\bA\b", "device.attributes['d']", expression).replace("C.", "device.capacity['d'].")
    assert Selector(expression).matches(device) == expected


def test_a_selector_that_reads_a_whole_map_tells_devices_apart():
    selector = Selector("device.attributes['d'].size() == 1")
    devices = [Device(("d", "pool", "g0"), attributes=each) for each in ({}, {"d/x": ("int", 1)})]
    assert [selector.matches(device) for device in devices] == [False, True]


@pytest.mark.parametrize("scheduler", ["default-scheduler", "volcano"])
def test_a_failed_gang_frees_its_devices_and_so_does_a_pod_that_leaves(scheduler):
    members = [pod(name, template="t", group="g", schedulerName=scheduler) for name in "abc"]
    engine = cluster(gpus("n3", 0, 0), gang("g", 3), *members, claim_template("t"), claim("c", want(2)))
    engine.apply(pod("p", claims="c", schedulerName=scheduler))
    assert outcome(engine) == "n3"
    engine.apply(gpus("n2", 0))
    outcome(engine)
    assert list(engine.bindings) == ["default/p"]
    engine.delete(pod("p"))
    assert sorted(outcome(engine, name) for name in "abc") == ["n2", "n3", "n3"]


def test_a_shared_claim_is_held_until_its_last_pod_leaves():
    pool = gpus(None, 0, name="net", nodeSelector=nodes_with(ZONE, "b"))
    engine = cluster(pool, claim("c"), gang("g", 2), *(pod(name, claims="c", cpu=3, group="g") for name in "ab"))
    assert (outcome(engine, "a"), outcome(engine, "b")) == ("n2", "n3")
    engine.delete(pod("a"))
    assert devices_of(engine, "c") == "net/g0"
    engine.delete(pod("b"))
    assert devices_of(engine, "c") is None


@pytest.mark.parametrize("group", ["", "g"])
def test_an_unused_allocation_on_the_wrong_node_is_given_up(group):
    engine = cluster(
        gpus("n1", 0), gpus("n2", 0), HOLDER, gang("g", 1), pod("p", claims="h", group=group, nodeSelector={ZONE: "b"})
    )
    engine.run()
    assert (engine.bindings, devices_of(engine, "h")) == ({"default/p": "n2"}, "n2/g0")


@pytest.mark.parametrize("group", ["", "g"])
def test_preemption_makes_space_beside_a_free_device_and_takes_none_away(group):
    full = [pod(name, cpu=4, nodeName=name, claims="h" * (name == "n1")) for name in ("n1", "n2", "n3")]
    engine = cluster(gpus("n1", 0), gpus("n3", 0), HOLDER, *full, claim("c"), gang("g", 1, priority=9))
    engine.apply(pod("p", claims="c", priority=9, group=group))
    engine.run()
    assert (list(engine.host.evicted), engine.bindings) == (["default/n3"], {"default/p": "n3"})


def test_volcano_preempts_only_beside_a_free_device():
    tiers = [{"plugins": [{"name": "priority"}, {"name": "predicates"}]}, {"plugins": [{"name": "gang"}]}]
    victim = {"cpu": 4, "schedulerName": "volcano"}
    full = [pod(name, nodeName=name, **victim) | {"status": {"phase": "Running"}} for name in ("n1", "n2", "n3")]
    high = manifest("scheduling.k8s.io/v1", "PriorityClass", "high", value=9)
    engine = cluster(
        gpus("n3", 0), high, *full, claim("c"), config={"actions": "enqueue, allocate, preempt", "tiers": tiers}
    )
    engine.apply(pod("p", claims="c", schedulerName="volcano", priorityClassName="high"))
    engine.run()
    assert (list(engine.host.evicted), devices_of(engine, "c")) == (["default/n3"], "n3/g0")


@pytest.mark.parametrize("policy", [None, "fifo"])
def test_replayed_pods_take_turns_on_one_device(policy, tmp_path):
    pods = [pod(name, template="t") for name in "abc"]
    for each in pods:
        each["metadata"]["annotations"] = {"gangsched.dev/duration": "20s"}
    events = [{"t": 0, "add": each} for each in (*BASE, gpus("n2", 0), claim_template("t"), *pods)]
    (tmp_path / "trace.jsonl").write_text("\n".join(map(json.dumps, [{"gangsched_trace": 1}, *events])))
    assert sorted(row["bound"] for row in replay_trace(tmp_path / "trace.jsonl", policy=policy).pods) == [0, 20, 40]


def test_a_preset_without_preemption_does_not_count_as_preempting():
    assert not cluster(policy="proportion").core.frameworks["default-scheduler"].fair_order.preempts


def test_a_pod_is_gated_until_its_status_names_its_claim():
    engine = cluster(gpus("n2", 0), claim("p-xyz"), pod("p", template="t"))
    assert outcome(engine) == "gated"
    engine.apply(
        pod("p", template="t") | {"status": {"resourceClaimStatuses": [{"name": "own", "resourceClaimName": "p-xyz"}]}}
    )
    assert outcome(engine) == "n2"


def test_a_claim_that_goes_while_a_gang_gathers_gates_it():
    engine = cluster(gpus("n2", 0), claim("c"), gang("g", 3), pod("p", claims="c", group="g"))
    engine.delete(claim("c"))
    engine.apply(pod("q", group="g"), pod("r", group="g"))
    assert [each.gated_by for each in engine.queue_state().parked] == ["DynamicResources"]
    engine.apply(claim("c"))
    assert outcome(engine) == "n2"


def test_an_unanswered_binding_holds_its_device_and_its_failure_wakes_the_next_pod():
    engine = cluster(gpus("n2", 0), claim("c"), claim("d"), pod("a", claims="c"), pod("p", claims="d"))
    engine.core.step()
    assert CANNOT in outcome(engine)
    engine.core.bind_failed("default/a", "conflict")
    assert outcome(engine) == "n2"


def test_an_allocation_carries_the_configuration_and_reads_back_the_same():
    config = [{"opaque": {"driver": DRIVER, "parameters": {"mode": 1}}}]
    asked = claim("c", want(tolerations=[{"operator": "Exists", "tolerationSeconds": 0}]), config=config)
    engine = cluster(
        manifest(RESOURCE, "DeviceClass", "gpu", spec={"config": config}), gpus("n2", 0), asked, pod("p", claims="c")
    )
    engine.run()
    allocation = stored(engine, ResourceClaim, "default/c").allocation
    written = allocation_manifest(allocation)
    assert written["devices"]["config"] == [
        {"source": "FromClass", "requests": ["r0"], **config[0]},
        {"source": "FromClaim", **config[0]},
    ]
    assert engine.decoder.decode(asked | {"status": {"allocation": written}})[0].allocation == allocation


def taint_rule(selector, effect="NoSchedule", version="v1"):
    spec = {"deviceSelector": selector, "taint": {"key": "broken", "effect": effect}}
    return manifest(f"resource.k8s.io/{version}", "DeviceTaintRule", "r", spec=spec)


@pytest.mark.parametrize(
    "rule, tolerations, device",
    [
        (taint_rule({"driver": DRIVER, "pool": "n1", "device": "g0"}), [], "n1/g1"),
        (taint_rule({"device": "g0"}, "NoExecute", "v1beta2"), [], "n1/g1"),
        (taint_rule({"device": "g0"}), [{"key": "broken", "operator": "Exists"}], "n1/g0"),
        (taint_rule({"device": "g0"}, "None"), [], "n1/g0"),
        (taint_rule({"driver": "other.example.com"}), [], "n1/g0"),
        (taint_rule({"pool": "n2"}), [], "n1/g0"),
        (taint_rule(None), [], "n1/g0"),
        (taint_rule({}), [], None),
        (taint_rule({"selectors": [{"cel": {"expression": f"{NUMA} == 0"}}]}, version="v1alpha3"), [], "n1/g1"),
        (taint_rule({"deviceClassName": "gpu"}, version="v1alpha3"), [], None),
        (taint_rule({"deviceClassName": "absent"}, version="v1alpha3"), [], "n1/g0"),
    ],
)
def test_a_taint_rule_keeps_the_devices_that_it_selects_from_claims(rule, tolerations, device):
    engine = cluster(gpus("n1", 0, 1), rule, claim("c", want(tolerations=tolerations)), pod("p", claims="c"))
    outcome(engine)
    assert devices_of(engine, "c") == device


def test_deleting_a_taint_rule_wakes_the_pod_also_after_a_checkpoint(tmp_path):
    engine = cluster(gpus("n1", 0), taint_rule({}), claim("c"), pod("p", claims="c"))
    assert CANNOT in outcome(engine)
    engine.save(tmp_path / "saved.json")
    for each in (engine, type(engine).load(tmp_path / "saved.json")):
        assert CANNOT in outcome(each)
        each.delete(taint_rule({}))
        assert outcome(each) == "n1"
