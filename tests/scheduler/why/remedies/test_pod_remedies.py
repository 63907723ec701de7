"""Remedies for a pod's requests and storage, and for a job or a rollout that does not create its pods."""

import pytest

from tests.scheduler.why.manifests import GPU, dumped, job, node, obj, owned_by, pod, quota, template, vcjob
from tests.scheduler.why.offers import HERE, add, creates, expect, in_manifest, offer, patches, remedy, replace, texts
from tests.scheduler.why.situations import HOST, app, plain, running_on

LESS = "; the job must be able to run with that"


def container(name="main", **resources):
    return {"name": name, "image": "app", **({"resources": resources} if resources else {})}


def asking(name="j", **requests):
    return pod(name, containers=[container(requests=requests)])


def machine(name="n", **allocatable):
    return obj("v1", "Node", name, status={"allocatable": {"cpu": 32, "pods": 20, **allocatable}})


def edits(kind, *manifests):
    (edit,) = remedy(kind, *manifests).change.workloads
    return list(edit.operations)


# --- lower requests ---------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("resource", "has", "asks", "lowered"),
    [
        ("cpu", "30", "40", "30"),
        ("cpu", "29999m", "40", None),
        ("cpu", "3920m", "4", "3900m"),
        ("cpu", "2050m", "2500m", "2"),
        ("cpu", "1999m", "2", "1990m"),
        ("cpu", "199m", "200m", "199m"),
        ("cpu", "3050m", "4", "3"),
        ("cpu", "3050m", "4040m", "3050m"),
        *((name, "63000Mi", "64Gi", "61Gi") for name in ("memory", "ephemeral-storage")),
        *((name, "15800Mi", "16Gi", "15744Mi") for name in ("memory", "ephemeral-storage")),
        *((name, "1000001Ki", "1Gi", "976Mi") for name in ("memory", "ephemeral-storage")),
    ],
)
def test_a_pod_that_fits_no_node_loses_at_most_a_quarter_and_asks_for_a_round_amount(resource, has, asks, lowered):
    expected = [
        f"lower the {resource} request of container main from {asks} to {lowered}{LESS}",
        in_manifest("pod/j", f'set spec.containers[0].resources.requests to {{"{resource}": "{lowered}"}}'),
    ]
    assert offer("lower-requests", machine(**{resource: has}), asking(**{resource: asks})) == expected * bool(lowered)


@pytest.mark.parametrize(("busy", "lowered"), [("5", ["27"]), ("5001m", [])])
def test_a_pod_that_fits_an_empty_node_loses_at_most_a_tenth(busy, lowered):
    found = offer("lower-requests", machine(), pod("old", 0, busy, nodeName="n"), asking(cpu=30))
    assert found[:1] == [f"lower the cpu request of container main from 30 to {each}{LESS}" for each in lowered]


def test_only_the_resources_that_do_not_fit_are_lowered_each_in_its_largest_container():
    first = container("a", requests={"cpu": "30", "memory": "1Gi", "ephemeral-storage": "1Gi"})
    mine = pod("j", containers=[first, container("b", requests={"cpu": "4", "memory": "64Gi"}), container("c")])
    text, line = offer("lower-requests", machine(memory="60Gi", **{"ephemeral-storage": "9Gi"}), mine)
    assert text == (
        "lower the cpu request of container a from 30 to 28"
        f" and the memory request of container b from 64Gi to 59Gi{LESS}"
    )
    assert line == in_manifest(
        "pod/j",
        'set spec.containers[0].resources.requests to {"cpu": "28", "memory": "1Gi", "ephemeral-storage": "1Gi"}',
        'set spec.containers[1].resources.requests to {"cpu": "4", "memory": "59Gi"}',
    )


@pytest.mark.parametrize(("containers", "offered"), [(4, True), (5, False)])
def test_no_container_loses_more_than_half(containers, offered):
    parts = [container(f"c{n}", requests={"cpu": 40 / containers}) for n in range(containers)]
    assert bool(offer("lower-requests", machine(cpu=35), pod("j", containers=parts))) == offered


def test_a_container_with_only_a_limit_gets_a_request_and_the_other_roles_keep_theirs():
    roles = {"a": container(limits={"cpu": 36}), "b": container(), "c": container(requests={"cpu": "32000m"})}
    tasks = [{"name": name, "replicas": 1, "template": template(containers=[each])} for name, each in roles.items()]
    manifest = vcjob("j", tasks=tasks)
    assert edits("lower-requests", machine("m"), machine(), manifest) == [
        add("/spec/tasks/0/template/spec/containers/0/resources/requests", {"cpu": "32"})
    ]


# --- pods that are not created ----------------------------------------------------------------------------------------


def test_a_suspended_job_is_resumed_in_place():
    assert offer("resume", node("n"), plain(suspend=True)) == [
        "set suspend to false",
        patches(f"job/j {HERE}", [replace("/spec/suspend", False)]),
    ]


def test_a_job_that_its_owner_would_suspend_again_is_not_resumed():
    owned = plain(suspend=True)
    owned["metadata"] |= owned_by("example.com/v1", "Pipeline", "p")
    assert offer("resume", node("n"), owned) == []


SMALL = " (the values are placeholders; replace them with what it really needs)"


@pytest.mark.parametrize(
    ("hard", "has", "text", "resources"),
    [
        (["requests.cpu"], {}, f"requests.cpu=100m in container main{SMALL}", {"requests": {"cpu": "100m"}}),
        (["memory"], {}, f"requests.memory=128Mi in container main{SMALL}", {"requests": {"memory": "128Mi"}}),
        (["limits.cpu"], {}, f"limits.cpu=100m in container main{SMALL}", {"limits": {"cpu": "100m"}}),
        (
            ["requests.cpu", "limits.cpu"],
            {"requests": {"cpu": "2"}},
            "limits.cpu=2 in container main",
            {"requests": {"cpu": "2"}, "limits": {"cpu": "2"}},
        ),
        (
            ["limits.cpu", "limits.memory", "limits.ephemeral-storage"],
            {"requests": {"ephemeral-storage": "1"}, "limits": {"cpu": "2"}},
            f"limits.memory=128Mi in container main{SMALL}",
            {"requests": {"ephemeral-storage": "1"}, "limits": {"cpu": "2", "memory": "128Mi"}},
        ),
    ],
)
def test_a_container_gets_only_what_the_quota_requires(hard, has, text, resources):
    limit = quota(0, hard=dict.fromkeys(hard, "9Gi"))
    found = remedy(
        "set-resources",
        machine(memory="9Gi", **{"ephemeral-storage": 9}),
        limit,
        plain(each=template(containers=[container(**has)])),
    )
    (edit,) = found.change.workloads
    assert found.text == f"set {text}"
    assert edit.manifest["spec"]["template"]["spec"]["containers"] == [container(**resources)]


def test_an_init_container_gets_the_required_request_too():
    each = template(0, initContainers=[container("setup")])
    assert edits("set-resources", machine(), quota(0, hard={"cpu": 9}), plain(each=each)) == [
        add("/spec/template/spec/initContainers/0/resources", {"requests": {"cpu": "100m"}})
    ]


def test_a_default_limit_below_the_request_is_overridden():
    defaults = obj("v1", "LimitRange", "l", spec={"limits": [{"type": "Container", "default": {"cpu": 1}}]})
    each = template(containers=[container(requests={"cpu": 2}), container("fine", requests={"cpu": 1})])
    assert offer("set-resources", machine(), defaults, plain(each=each))[0] == "set limits.cpu=2 in container main"


# --- rollouts ---------------------------------------------------------------------------------------------------------


def rollout(old, new=1, leaving=0, **spec):
    """A Deployment with a replica on each of the nodes ``old``, which have these GPUs, and pending new pods."""
    owner = dumped(app("Deployment", "j", replicas=len(old), **spec), replicas=len(old) + new)
    objects = [owner]
    for age in ("old", "new"):
        objects.append(dumped(obj("apps/v1", "ReplicaSet", age, owned_by("apps/v1", "Deployment", "j"))))
        objects[-1]["spec"] = {key: owner["spec"][key] for key in ("selector", "template")}
    of = {age: {"labels": {"app": "a"}, **owned_by("apps/v1", "ReplicaSet", age)} for age in ("old", "new")}
    for at, gpus in enumerate(old):
        gone = {"deletionTimestamp": "2026-03-02T09:00:00Z"} if at < leaving else {}
        meta = {**of["old"], "creationTimestamp": f"2026-03-02T0{at}:00:00Z", **gone}
        objects += [node(f"n{at}", gpus), running_on(f"old-{at}", gpus, f"n{at}", meta)]
    return [*objects, *(dumped(pod(f"new-{at}", meta=of["new"]), phase="Pending") for at in range(new))]


@pytest.mark.parametrize(
    ("manifests", "allowed", "words"),
    [
        (rollout([8, 8, 8]), 1, "1 old pod first; 2 of 3"),
        (rollout([8, 8, 8], new=2), 2, "2 old pods first; 1 of 3"),
        (rollout([8]), 1, "1 old pod first; 0 of 1"),
        (rollout([4, 8, 8], leaving=1), 2, "1 old pod first; 1 of 3"),
    ],
)
def test_max_unavailable_lets_one_old_pod_stop_for_each_new_one(manifests, allowed, words):
    strategy = {"rollingUpdate": {"maxUnavailable": allowed}}
    assert offer("raise-max-unavailable", *manifests, name="deploy/j") == [
        f"set maxUnavailable to {allowed}, so that the rollout stops {words} stay available",
        patches(f"deployment/j {HERE}", [expect("/spec/strategy", None), add("/spec/strategy", strategy)]),
    ]


@pytest.mark.parametrize(
    "manifests",
    [
        rollout([8, 8], paused=True),
        rollout([8, 8], strategy={"type": "Recreate"}),
        rollout([8, 8], strategy={"rollingUpdate": {"maxUnavailable": 1}}),
        rollout([4, 8]),
        rollout([8, 4]),
    ],
    ids=["paused", "no rolling update", "set already", "the oldest frees too little", "the newest frees too little"],
)
def test_max_unavailable_stays_if_the_controller_may_not_make_room(manifests):
    assert offer("raise-max-unavailable", *manifests, name="deploy/j") == []


# --- storage ----------------------------------------------------------------------------------------------------------

DEFAULT = {"annotations": {"storageclass.kubernetes.io/is-default-class": "true"}}
NO_PROVISIONER = "kubernetes.io/no-provisioner"


def storage_class(name, meta=None, provisioner="example.com/disks"):
    modes = {"provisioner": provisioner, "volumeBindingMode": "WaitForFirstConsumer"}
    return obj("storage.k8s.io/v1", "StorageClass", name, meta, **modes)


def mounts(*claims):
    return {"volumes": [{"name": name, "persistentVolumeClaim": {"claimName": name}} for name in claims]}


def claim(name, **spec):
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}, **spec}
    return {
        "apiVersion": "v1",
        "kind": "PersistentVolumeClaim",
        "metadata": {"namespace": "default", "name": name},
        "spec": spec,
    }


@pytest.mark.parametrize(
    ("classes", "chosen", "where"),
    [
        ([storage_class("a"), storage_class("b", DEFAULT)], "b", ""),
        ([storage_class("a", provisioner=NO_PROVISIONER), storage_class("b")], "b", " in StorageClass b"),
    ],
)
def test_a_missing_claim_is_created_in_the_default_class_or_in_one_with_a_provisioner(classes, chosen, where):
    manifests = node("n"), *classes, claim("there", storageClassName="b"), pod("j", **mounts("there", "data"))
    assert offer("create-claim", *manifests) == [
        f"create the claim data{where} (empty, 1Gi; replace that with the size it needs)",
        creates(claim("data", storageClassName=chosen)),
    ]


def test_a_claim_of_several_pods_may_have_to_be_shared():
    assert texts(node("n"), storage_class("b", DEFAULT), job("j", 2, template(1, **mounts("data")))) == [
        "create the claim data (empty, 1Gi; replace that with the size it needs)"
        "; pods on several nodes need it to be ReadWriteMany"
    ]


LOCAL = storage_class("local", DEFAULT, NO_PROVISIONER)


def local_volume(name, on, meta=None, **spec):
    term = {"matchExpressions": [{"key": HOST, "operator": "In", "values": [on]}]}
    spec |= {"capacity": {"storage": "1Gi"}, "accessModes": ["ReadWriteOnce"], "volumeMode": "Filesystem"}
    spec |= {"local": {"path": f"/mnt/disks/{name}"}, "nodeAffinity": {"required": {"nodeSelectorTerms": [term]}}}
    return obj("v1", "PersistentVolume", name, meta, spec={"storageClassName": "local", **spec})


@pytest.mark.parametrize("labels", [{}, {"disk": "fast"}])
def test_only_an_unbound_claim_of_a_class_without_a_provisioner_gets_a_local_volume(labels):
    bound = claim("bound", storageClassName="local", volumeName="local-new-1") | {"status": {"phase": "Bound"}}
    bound["metadata"]["annotations"] = {"pv.kubernetes.io/bind-completed": "yes"}
    its_volume = local_volume("local-new-1", "b", claimRef={"namespace": "default", "name": "bound"})
    claims = (
        bound,
        claim("cloud", storageClassName="cloud"),
        claim("data", **({"selector": {"matchLabels": labels}} if labels else {})),
    )
    manifests = node("a"), node("b"), LOCAL, storage_class("cloud"), its_volume, *claims
    new = local_volume(
        "local-new-2", "b", {"labels": labels} if labels else None, claimRef={"namespace": "default", "name": "data"}
    )
    assert offer("add-volumes", *manifests, pod("j", **mounts("bound", "cloud", "data"))) == [
        "add 1 local volume of StorageClass local on b (first mount a disk for each at its path in /mnt/disks)",
        creates(new),
    ]


@pytest.mark.parametrize(
    ("host", "spec"),
    [
        (node("n", 4), {}),
        (machine(**{GPU: 8}), {}),
        (node("n"), {"selector": {"matchExpressions": [{"key": "disk", "operator": "DoesNotExist"}]}}),
    ],
    ids=["no room for the pod", "a node without a hostname", "a selector with expressions"],
)
def test_no_local_volume_is_offered_if_its_place_or_its_labels_are_unknown(host, spec):
    assert offer("add-volumes", host, LOCAL, claim("data", **spec), pod("j", **mounts("data"))) == []


def test_no_local_volumes_are_offered_alone_for_a_gang_that_lacks_room():
    group = obj("scheduling.k8s.io/v1beta1", "PodGroup", "j", spec={"schedulingPolicy": {"gang": {"minCount": 2}}})
    pods = (pod(name, schedulingGroup={"podGroupName": "j"}, **mounts(name)) for name in "ab")
    assert offer("add-volumes", node("n"), LOCAL, claim("a"), claim("b"), group, *pods) == []


def test_a_claim_template_without_a_class_gets_a_volume_of_the_default_class():
    templates = [{"metadata": {"name": "data"}, "spec": claim("data")["spec"]}]
    found = remedy("add-volumes", node("n"), LOCAL, app("StatefulSet", "j", replicas=1, volumeClaimTemplates=templates))
    assert found.document()["change"]["add"] == [
        local_volume("local-new-1", "n", claimRef={"namespace": "default", "name": "data-j-0"})
    ]
