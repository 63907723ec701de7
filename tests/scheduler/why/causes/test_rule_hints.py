"""Each hint on a rule or a request is given only where it is true."""

import pytest

from tests import claim_manifests as claims
from tests.scheduler.why.manifests import GPU, conf, dumped, job, loaded, node, obj, pod, queue, template, vcjob
from tests.scheduler.why.readings import asking, diagnosis, gang, offering, only_answer, profile
from tests.scheduler.why.situations import HOST, REQUIRED

DB = {"labelSelector": {"matchLabels": {"app": "db"}}}
UNMATCHED = "No running pod matches its pod affinity."
MIG, FPGA = "nvidia.com/mig-1g.5gb", "example.com/fpga"
GIVE = "If your nodes have such labels, give them in the input. To the shape of --nodes, append "


def hints(*manifests, **options):
    return diagnosis(*manifests, **options)[1:]


def terms(kind, *each):
    return {kind: {REQUIRED: [{"topologyKey": HOST, **term} for term in each]}}


def database(namespace, **spec):
    """It fills its node."""
    return pod("db", meta={"namespace": namespace, "labels": {"app": "db"}}, nodeName="full", **spec)


@pytest.mark.parametrize(
    ("term", "namespace", "expected"),
    [
        (DB, "default", []),
        (DB, "lab", ["No running pod in namespace default matches its pod affinity."]),
        ({**DB, "namespaces": ["lab"]}, "lab", []),
        ({**DB, "namespaces": ["lab"]}, "default", [UNMATCHED]),
        ({**DB, "namespaceSelector": {}}, "lab", []),
        ({"namespaceSelector": {}}, "lab", [UNMATCHED]),
    ],
)
def test_a_pod_affinity_looks_for_running_pods_in_its_own_namespaces(term, namespace, expected):
    wanting = pod("p", affinity=terms("podAffinity", term, term))
    assert hints(node("full"), node("free"), database(namespace), wanting) == expected


def test_a_pod_affinity_is_matched_by_the_jobs_own_pods_but_not_by_another_pending_pod():
    near = terms("podAffinity", DB)
    nodes = node("a"), node("b")
    assert hints(*nodes, *gang(8, 8, meta={"labels": {"app": "db"}}, affinity=near)) == []
    gated = pod("db", meta={"labels": {"app": "db"}}, schedulingGates=[{"name": "x"}])
    answer = loaded(*nodes, gated, pod("p", affinity=near)).why()[1]
    assert answer.details == ("No running pod in namespace default matches its pod affinity.",)


def test_only_the_pods_whose_anti_affinity_selects_it_are_named():
    def repelling(name, *each):
        return pod(name, 0, nodeName="a", affinity=terms("podAntiAffinity", *each))

    other = {"labelSelector": {"matchLabels": {"app": "web"}}}
    others = repelling("x", DB, other), repelling("y", other)
    assert diagnosis(node("a"), *others, pod("p", meta={"labels": {"app": "db"}})) == [
        "constraint: needs 1 pod of 8 GPUs; 0 fit. For p, 1 node(s) didn't satisfy existing pods anti-affinity rules.",
        "The anti-affinity that excludes it is that of default/x.",
    ]


def node_terms(*each):
    def written(key, operator, *values):
        return {"matchExpressions": [{"key": key, "operator": operator, "values": values}]}

    return {"affinity": {"nodeAffinity": {REQUIRED: {"nodeSelectorTerms": [written(*t.split()) for t in each]}}}}


@pytest.mark.parametrize(
    ("spec", "expected"),
    [
        ({"nodeSelector": {"zone": "a"}}, ["No node has the label zone.", f"{GIVE},label:zone=a"]),
        (
            node_terms("pool In h10 t4"),
            ["No node has pool=h10,t4; they have h100, a100.", f"{GIVE},label:pool=h10"],
        ),
        (node_terms("pool In x", "pool In y"), []),
        (node_terms("zone Exists"), []),
        ({"nodeSelector": {"pool": "a100", HOST: "b"}}, []),
    ],
)
def test_a_label_is_called_absent_only_if_the_pod_needs_it_and_no_node_has_it(spec, expected):
    assert hints(node("a", labels={"pool": "a100"}), node("b", labels={"pool": "h100"}), pod("p", **spec)) == expected


def test_a_real_node_gets_its_label_in_the_cluster():
    assert hints(dumped(node("a")), node("b"), pod("p", nodeSelector={"zone": "a", "pool": "b"}))[-1] == (
        "If a node is meant for the job, label it with zone=a pool=b."
    )


@pytest.mark.parametrize(
    ("plugins", "kind", "expected"),
    [
        ("nodegroup", REQUIRED, ["Queue a requires the node group x or y; the nodes are in none."]),
        ("nodegroup", "preferredDuringSchedulingIgnoredDuringExecution", []),
        (
            "",
            REQUIRED,
            ["Warning: the affinity of queue a does nothing; add the plugin nodegroup to Volcano's configuration."],
        ),
    ],
)
def test_a_node_group_is_named_only_if_it_is_required_and_a_plugin_reads_it(plugins, kind, expected):
    limited = queue("a", affinity={"nodeGroupAffinity": {kind: ["x", "y"]}})
    config = conf(second=f"predicates {plugins}")
    assert hints(node("n", unschedulable=True), limited, vcjob("j", 1, queue="a"), config=config) == expected


BOUND = {"meta": {"annotations": {"pv.kubernetes.io/bind-completed": "yes"}}, "volumeName": "v"}


@pytest.mark.parametrize(
    ("storage", "expected"),
    [
        ([claims.pvc("c", "")], []),
        ([claims.pvc("c"), claims.storage_class("local", "kubernetes.io/no-provisioner")], []),
        ([claims.pvc("c", **BOUND), claims.pv("v", "far")], [f"Volume v of claim c needs a node with {HOST} In far."]),
    ],
)
def test_a_storage_class_is_missed_only_by_an_unbound_claim_that_names_it(storage, expected):
    assert hints(node("n"), *storage, claims.pod("p", pvcs=["c"])) == expected


# --- requests -------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("offered", "hint"),
    [
        ({GPU: 0, MIG: 7}, f"The nodes offer {MIG}."),
        ({GPU: 0, MIG: 0}, f"The allocatable {GPU} is 0 on n; check the device plugin there."),
        ({GPU: 0, "nvidia.com/other": 1}, f"The allocatable {GPU} is 0 on n; check the device plugin there."),
        ({GPU: 0, "example.com/mig-1": 1}, f"The allocatable {GPU} is 0 on n; check the device plugin there."),
    ],
)
def test_a_node_without_whole_gpus_may_offer_parts_of_them(offered, hint):
    assert hints(offering(node("n"), offered), pod("p")) == [hint]


def test_only_a_device_gets_the_hint_on_its_plugin():
    assert hints(node("n"), asking(pod("p"), {FPGA: 1, GPU: 1, "memory": 1})) == [
        f"If a node has such a device, check its device plugin, which must advertise {FPGA}."
    ]
    assert hints(pod("p", cpu=500)) == []


def test_a_resource_that_the_profile_ignores_is_left_to_an_extender():
    config = profile(pluginConfig=[{"name": "NodeResourcesFit", "args": {"ignoredResources": [FPGA]}}])
    answer = only_answer(node("n"), pod("old", nodeName="n"), asking(pod("p"), {FPGA: 1, GPU: 1}), config=config)
    assert answer.brief == f"unknown: no node lists {FPGA}. A plugin or extender that is not modelled may grant it."


def test_a_pod_that_the_user_has_placed_does_not_show_that_a_resource_exists():
    pods = (asking(each, {FPGA: 1}) for each in (pod("old", nodeName="n"), pod("p")))
    assert only_answer(node("n"), *pods).cause == "pod-too-large"


@pytest.mark.parametrize(
    ("largest", "cpus", "is_suspect"), [(32, 99, False), (32, 100, True), (64, 128, False), (64, 129, True)]
)
def test_millicores_are_suggested_from_100_cpus_and_above_twice_the_largest_node(largest, cpus, is_suspect):
    hint = f"Did you mean cpu: {cpus}m? Without the m, it counts whole CPUs."
    assert hints(node("a"), offering(node("b"), {"cpu": largest}), pod("p", 0, cpus)) == [hint] * is_suspect


@pytest.mark.parametrize(("own", "is_named"), [(0, False), (1, True), (40, False)])
def test_an_init_container_is_named_if_it_raises_a_request(own, is_named):
    fetch = [{"name": "fetch", "image": "i", "resources": {"requests": {"cpu": 40}}}]
    hint = "Its init container fetch requests more cpu than its containers, and that counts."
    assert hints(node("n"), pod("p", 0, own, initContainers=fetch)) == [hint] * is_named


@pytest.mark.parametrize(
    ("resources", "is_named"),
    [([{"requests": {"cpu": 1}}], False), ([{"limits": {"cpu": 1}}], False), ([{"limits": {"cpu": 1}}, {}], True)],
)
def test_a_limit_range_is_named_if_a_container_has_neither_request_nor_limit(resources, is_named):
    bounds = obj("v1", "LimitRange", "l", spec={"limits": [{"type": "Container", "defaultRequest": {"cpu": 1}}]})
    each = template(containers=[{"name": f"c{at}", "image": "i", "resources": r} for at, r in enumerate(resources)])
    full = pod("old", 0, 32, nodeName="n")
    hint = "LimitRange l sets cpu for its containers that request none."
    assert hints(node("n"), full, bounds, job("j", 1, each)) == [hint] * is_named
