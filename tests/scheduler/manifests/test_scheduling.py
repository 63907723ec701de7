"""``spec.scheduling`` of each kind, the annotations that name a Workload, and the slices and claims of Trainer."""

import pytest

from gangsched import Engine
from gangsched.manifests import InputError
from tests.scheduler.manifests.test_operators import expand, marked, runtime, train_job
from tests.scheduler.manifests.test_workloads import deployment, job, leader_worker_set, manifest, template
from tests.scheduler.why.manifests import node

GANG, BASIC = ({"schedulingPolicy": {policy: {}}} for policy in ("gang", "basic"))
RACK = {"schedulingConstraints": {"topology": [{"key": "rack"}]}}
RECREATE = {"strategy": {"type": "Recreate"}}
NAMES = {"scheduling.k8s.io/workload-name": "shared", "scheduling.k8s.io/group-template-name": "workers"}


def of_at_least(count):
    return {"schedulingPolicy": {"gang": {"minCount": count}}}


def with_spec(workload, **spec):
    return {**workload, "spec": {**workload["spec"], **spec}}


def lws(scheduling, size=3, **templates):
    return with_spec(leader_worker_set(size=size, workerTemplate=template(), **templates), scheduling=scheduling)


def with_jobs(training_runtime, **changes):
    """Changes the replicated jobs of these names."""
    for each in training_runtime["spec"]["template"]["spec"]["replicatedJobs"]:
        each.update(changes.get(each["name"], {}))
    return training_runtime


def trainer(scheduling, **changes):
    return [with_jobs(runtime("node", "init", mlPolicy={"torch": {}}, scheduling=scheduling), **changes), train_job()]


def entry(*names, **fields):
    return {"targetReplicatedJobs": list(names), **fields}


def workload(*levels):
    """A Workload with the template ``workers``, below a composite template of each name."""
    spec = {"podGroupTemplates": [{"name": "workers", "preemptionPolicy": "PreemptLowerPriority", **of_at_least(2)}]}
    for name in levels:
        spec = {"compositePodGroupTemplates": [{"name": name, **BASIC, **spec}]}
    return manifest("Workload", "scheduling.k8s.io/v1beta1", "shared", **spec)


def replica_set():
    return {**deployment(replicas=3), "kind": "ReplicaSet"}


GROUPS = {
    "LWS: each replica by default": ([lws({})], [(3, 3, ""), (3, 3, "")]),
    "LWS: each replica in a rack": ([lws({"replica": RACK})], [(3, 3, "rack"), (3, 3, "rack")]),
    "LWS: basic replicas": ([lws({"replica": BASIC})], [(None, 3, ""), (None, 3, "")]),
    "LWS: the whole set": ([lws(GANG)], [(6, 6, "")]),
    "LWS: the whole set is basic by default": ([lws(RACK)], [(None, 6, "rack")]),
    "LWS: roles": ([lws({"replica": {"worker": GANG | RACK}})], 2 * [(None, 1, ""), (2, 2, "rack")]),
    "Deployment: a gang": ([deployment(replicas=3, scheduling=GANG, **RECREATE)], [(3, 3, "")]),
    "Deployment: a minimum": ([deployment(replicas=3, scheduling=of_at_least(2), **RECREATE)], [(2, 3, "")]),
    "Deployment: basic by default": ([deployment(replicas=3, scheduling=RACK)], [(None, 3, "rack")]),
    "Deployment: no replicas": ([deployment(replicas=0, scheduling=of_at_least(2), **RECREATE)], []),
    "Trainer: a gang by default": (trainer(RACK), [(4, 4, "rack")]),
    "Trainer: entries": (
        trainer({"replicatedJobs": [entry("node", job=RACK), entry("init", **BASIC)]}),
        [(3, 3, "rack"), (None, 1, "")],
    ),
    "a Job names its template": ([workload(), marked(job(parallelism=3), annotations=NAMES)], [(2, 3, "")]),
    "a template five levels down": ([workload(*"abcd"), marked(job(parallelism=3), annotations=NAMES)], [(2, 3, "")]),
    "a Deployment names its template": ([workload(), marked(deployment(replicas=3), annotations=NAMES)], [(2, 3, "")]),
    "a ReplicaSet names its template": ([workload(), marked(replica_set(), annotations=NAMES)], [(2, 3, "")]),
}


def shapes(pods, groups):
    """Each group's minimum, pods and topology key."""
    assert {group.api_group for group in groups} <= {"scheduling.k8s.io"}
    assert {pod.group_name for pod in pods} == {group.name for group in groups}
    return [(each.minimum, sum(pod.group_name == each.name for pod in pods), each.topology_key) for each in groups]


@pytest.mark.parametrize("gangs", ["auto", "never"])
@pytest.mark.parametrize(("manifests", "wanted"), GROUPS.values(), ids=GROUPS)
def test_the_groups_of_a_workload(manifests, wanted, gangs):
    pods, groups, warnings = expand(*manifests, gangs=gangs)
    assert (shapes(pods, groups), warnings) == (wanted, [])


def test_a_job_that_depends_on_another_of_its_group_is_not_in_the_minimum():
    late = {"dependsOn": [{"name": "node", "status": "Ready"}]}
    assert shapes(*expand(*trainer({"replicatedJobs": [entry("node", "init")]}, init=late))[:2]) == [(3, 4, "")]


@pytest.mark.parametrize("mode", ["all", "single"])
def test_a_group_has_the_disruption_mode_of_its_block(mode):
    groups = expand(lws({"replica": {"disruptionMode": {mode: {}}}}))[1]
    assert {group.disruption_mode.lower() for group in groups} == {mode}


def test_the_group_of_a_replica_set_has_the_priority_of_its_pods():
    high = {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": {"name": "high"}, "value": 9}
    pods = deployment(replicas=2, template=template({"app": "web"}, priorityClassName="high"))
    for own in (marked(pods, annotations=NAMES), with_spec(pods, scheduling={})):
        assert [group.priority for group in expand(high, workload(), own)[1]] == [9]


EXCLUSIVE = {"leaderworkerset.sigs.k8s.io/exclusive-topology": "rack"}
REFUSED = {
    "takes one level of scheduling settings; set them either for the whole set": [lws({**GANG, "replica": {}})],
    "takes one level of scheduling settings; set them either for the whole replica": [
        lws({"replica": {**GANG, "leader": {}}})
    ],
    "minGroupCount: the field is not supported": [lws({"schedulingPolicy": {"gang": {"minGroupCount": 1}}})],
    "startupPolicy: found LeaderReady": [with_spec(lws({}), startupPolicy="LeaderReady")],
    "cannot be combined with leaderworkerset": [marked(lws({}), annotations=EXCLUSIVE)],
    "size: found number 1, but expected at least 2": [lws({"replica": {"leader": {}}}, size=1)],
    "expected 2, all pods of the role": [lws({"replica": {"worker": of_at_least(1)}})],
    "the same priorityClassName": [lws({}, leaderTemplate=template(priorityClassName="system-node-critical"))],
    "remove schedulingGroup": [lws({}, leaderTemplate=template(schedulingGroup={"podGroupName": "g"}))],
    "at most 3, the replicas": [deployment(replicas=3, scheduling=of_at_least(4), **RECREATE)],
    "strategy.type: found the default, RollingUpdate, but expected Recreate": [deployment(replicas=0, scheduling=GANG)],
    "found RollingUpdate, but expected Recreate": [deployment(scheduling=GANG, strategy={"type": "RollingUpdate"})],
    "neither a podGroupPolicy": [runtime("node", scheduling={}, podGroupPolicy={"volcano": {}}), train_job()],
    "one group, and replicatedJobs": trainer({**GANG, "replicatedJobs": [entry("node", "init")]}),
    "one group, and job": trainer({"replicatedJobs": [entry("node", job={}, **RACK), entry("init")]}),
    "no entry for init": trainer({"replicatedJobs": [entry("node")]}),
    "numNodes: found 3 nodes, but expected a multiple of 2": trainer(None, node={"replicas": 2}),
    "a tree of more than 5 levels": [workload(*"abcde")],
}


@pytest.mark.parametrize(("message", "manifests"), REFUSED.items(), ids=REFUSED)
def test_what_a_cluster_refuses(message, manifests):
    with pytest.raises(InputError, match=message):
        expand(*manifests)


def only(key):
    return {name: text for name, text in NAMES.items() if name.endswith(key)}


WARNED = {
    "has no Workload shared": [marked(job(), annotations=NAMES)],
    "group-template-name: the annotation is missing": [workload(), marked(job(), annotations=only("workload-name"))],
    "workload-name: the annotation is missing": [workload(), marked(deployment(), annotations=only("template-name"))],
    'has 0 templates "x"': [workload(), marked(job(), annotations=NAMES | dict.fromkeys(only("template-name"), "x"))],
    "the annotation is missing, so the pods wait": [workload(), marked(job(), annotations=only("template-name"))],
    "workload-name is not modelled": [marked(lws(None), annotations=only("workload-name"))],
    "Trainer 2.4 refuses": trainer({"replicatedJobs": [entry("node", job={}), entry("init")]}, node={"replicas": 3}),
}


@pytest.mark.parametrize(("message", "manifests"), WARNED.items(), ids=WARNED)
def test_what_draws_a_warning(message, manifests):
    assert message in expand(*manifests)[2][0]


def test_a_job_whose_workload_is_absent_binds_nothing():
    engine = Engine()
    engine.apply(node("n"), marked(job(), annotations=NAMES))
    engine.run()
    assert not engine.bindings


def test_a_deployments_gang_follows_its_replicas_and_its_revision():
    engine = Engine()
    engine.apply(
        node("n") | {"status": {"allocatable": {"cpu": 2, "pods": 9}}},
        deployment(replicas=3, scheduling=GANG, **RECREATE),
    )
    engine.run()
    assert not engine.bindings
    engine.apply(deployment(replicas=2, scheduling=GANG, **RECREATE))
    engine.run()
    assert len(engine.bindings) == 2
    engine.apply(deployment(replicas=2, scheduling=GANG, template=template({"app": "web", "v": "2"}), **RECREATE))
    engine.run()
    assert [group.minimum for group in engine.cluster.groups.values()] == [2]
    assert [(pod.node_name, pod.labels["v"]) for pod in engine.cluster.pods.values()] == 2 * [("n", "2")]


@pytest.mark.parametrize(("of_runtime", "of_job"), [(1, 4), (4, None)])
def test_the_slices_of_a_train_job_share_its_nodes(of_runtime, of_job):
    sliced = with_jobs(runtime("node", mlPolicy={"numNodes": of_runtime}), node={"replicas": 2})
    pods, _, _ = expand(sliced, with_spec(train_job(), trainer={"numNodes": of_job}))
    assert [pod.owner[1] for pod in pods] == ["t-node-0", "t-node-0", "t-node-1", "t-node-1"]


@pytest.mark.parametrize(
    ("names", "policy", "wanted"),
    [
        (["node", "init"], {"torch": {}}, [1, 1, 0]),
        (["launcher", "node"], {"mpi": {}}, [0, 1, 1]),
        (["launcher", "node"], {"mpi": {"runLauncherAsNode": True}}, [1, 1]),
    ],
)
def test_each_node_of_a_train_job_gets_its_claims(names, policy, wanted):
    claims = {"numNodes": 2, "resourceClaimsPerNode": [{"name": "gpu", "resourceClaimTemplateName": "two"}]}
    pods, _, _ = expand(runtime(*names, mlPolicy=policy), with_spec(train_job(), trainer=claims))
    assert [pod.spec.resource_claim_templates.count(("gpu", "two")) for pod in pods] == wanted


def test_a_train_jobs_claim_replaces_only_the_runtimes_claim_of_its_name():
    own = runtime("node", mlPolicy={"torch": {}})
    pod = own["spec"]["template"]["spec"]["replicatedJobs"][0]["template"]["spec"]["template"]
    pod["spec"]["resourceClaims"] = [{"name": name, "resourceClaimName": f"old-{name}"} for name in ("gpu", "nic")]
    claims = {"resourceClaimsPerNode": [{"name": "gpu", "resourceClaimTemplateName": "two"}]}
    (made,), _, _ = expand(own, with_spec(train_job(), trainer=claims))
    assert (made.spec.resource_claim_names, made.spec.resource_claim_templates) == (("old-nic",), (("gpu", "two"),))
