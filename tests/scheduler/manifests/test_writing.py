"""``to_manifest``, for objects from builders, manifests and the classes themselves."""

import json
from pathlib import Path

import numpy as np
import pytest
import yaml
from attrs import evolve, frozen

from gangsched import Engine, InputError, to_manifest
from gangsched.manifests import Decoder
from gangsched_framework.objects import Container, Namespace, Node, Pod, PodGroup, PodSpec, Queue
from gangsched_framework.resources import Resources
from gangsched_framework.testing import make_composite_pod_group, make_node, make_pod, make_pod_group, make_queue
from tests.scheduler.host.running import then
from tests.scheduler.host.server.test_silent_removals import ON_A, just_silent
from tests.scheduler.why.manifests import pod as manifest_of_pod

MANIFESTS = """
apiVersion: v1
kind: Node
metadata: {name: n1, uid: abc}
spec: {unschedulable: true, taints: [{key: a, effect: NoSchedule}]}
status:
  allocatable: {cpu: "2000", memory: 5G, hugepages-2Mi: "0", unknown: "1"}
  conditions: [{type: Ready, status: "True"}]
  declaredFeatures: [A]
---
apiVersion: v1
kind: Pod
metadata: {name: p, namespace: lab, generation: 3}
spec:
  priorityClassName: low
  priority: 0
  hostNetwork: true
  restartPolicy: Never
  activeDeadlineSeconds: 60
  nodeSelector: {}
  containers: [{name: c, image: x, resources: {requests: {cpu: "1"}, limits: {cpu: "2"}}}]
  volumes:
  - {name: unspecified-0, persistentVolumeClaim: {claimName: data}}
  - {name: unspecified-1, image: {reference: model}}
  - {name: scratch, emptyDir: {}}
  resourceClaims: [{name: a, resourceClaimTemplateName: gpu}, {name: b, resourceClaimName: link}]
  affinity:
    podAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
      - {topologyKey: rack, namespaceSelector: {}, labelSelector: {matchExpressions: [{key: a, operator: Exists}]}}
  topologySpreadConstraints:
  - {maxSkew: 1, topologyKey: rack, whenUnsatisfiable: DoNotSchedule, minDomains: 2, nodeTaintsPolicy: Honor}
status:
  phase: Failed
  conditions: [{type: Ready, status: "False", lastTransitionTime: "2026-01-01T00:00:00.500000000Z"}]
  containerStatuses: [{name: c, state: {terminated: {exitCode: 3}}, resources: {requests: {cpu: "2"}}}]
---
apiVersion: scheduling.volcano.sh/v1beta1
kind: PodGroup
metadata: {name: g, annotations: {scheduling.volcano.sh/queue-name: team}}
spec:
  minMember: 2
  queue: team
  priorityClassName: system-node-critical
  minResources: {memory: 8Gi}
  minTaskMember: {worker: 2}
  networkTopology: {mode: soft, highestTierAllowed: 0}
  subGroupPolicy: [{name: a, matchLabelKeys: [b], subGroupSize: 2, minSubGroups: 1, networkTopology: {mode: hard}}]
status: {phase: Inqueue}
---
{apiVersion: scheduling.x-k8s.io/v1alpha1, kind: PodGroup, metadata: {name: g}, spec: {minMember: 2}}
---
apiVersion: scheduling.k8s.io/v1alpha2
kind: PodGroup
metadata: {name: g}
spec: {schedulingPolicy: {gang: {minCount: 2}}, disruptionMode: PodGroup}
---
apiVersion: scheduling.k8s.io/v1beta1
kind: CompositePodGroup
metadata: {name: g}
spec: {schedulingPolicy: {basic: {}}, workloadRef: {workloadName: w, templateName: unspecified}}
---
apiVersion: scheduling.k8s.io/v1alpha3
kind: CompositePodGroup
metadata: {name: g}
spec: {schedulingPolicy: {basic: {}}, workloadRef: {workloadName: w, templateName: unspecified}}
---
apiVersion: scheduling.volcano.sh/v1beta1
kind: Queue
metadata: {name: q}
spec:
  reclaimable: false
  capability: {}
  affinity: {nodeGroupAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [a]}}
status: {state: Closed}
"""


@pytest.mark.parametrize("manifest", list(yaml.safe_load_all(MANIFESTS)), ids=lambda each: each["kind"])
def test_an_object_that_was_read_gives_its_manifest(manifest):
    manifest["metadata"]["creationTimestamp"] = "2025-06-01T12:00:00Z"
    assert to_manifest(*Decoder().decode(manifest)) == manifest


def test_defaults_are_left_out_and_amounts_are_short():
    resources = {"requests": {"cpu": "500m", "memory": "8Gi", "nvidia.com/gpu": "1"}, "limits": {"nvidia.com/gpu": "1"}}
    assert to_manifest(make_pod("p").requests(cpu=0.5, memory=2**33, gpu=1).obj()) == {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": "p"},
        "spec": {"containers": [{"name": "main", "image": "unspecified", "resources": resources}]},
    }
    assert to_manifest(make_queue("q").guarantee(cpu=2).obj())["spec"] == {"guarantee": {"resource": {"cpu": "2"}}}


def test_a_built_composite_group_needs_no_alpha_api():
    assert to_manifest(make_composite_pod_group("r").obj())["apiVersion"] == "scheduling.k8s.io/v1beta1"


@pytest.mark.parametrize("spec", [{}, {"priorityClassName": "system-node-critical"}], ids=["plain", "critical"])
def test_a_placeholder_is_written_and_keeps_its_room_when_it_is_read(spec):
    engine = then(just_silent(manifest_of_pod("old", **spec)), manifest_of_pod("urgent", **ON_A))
    (placeholder,) = (each for each in engine.cluster.pods.values() if each.namespace == "gangsched.terminating")
    (read,) = Decoder().decode(to_manifest(placeholder))
    assert (read.key, read.node_name, read.deleting) == ("gangsched-terminating/default.old", "a", True)
    assert (read.usage, read.priority) == (placeholder.usage, placeholder.priority)


def test_a_pod_of_the_stand_in_is_written_for_kai():
    engine = Engine()
    engine.apply(Path(__file__).parents[3] / "examples" / "serving")
    assert {to_manifest(each)["spec"]["schedulerName"] for each in engine.cluster.pods.values()} == {"kai-scheduler"}


def test_a_written_tree_gets_no_warning():
    root, leaf = make_composite_pod_group("r").min_group_count(1), make_pod_group("g").parent("r").min_count(1)
    engine = Engine()
    builders = (make_node("n").capacity(pods=1), root, leaf, make_pod("p").in_group("g"))
    engine.apply([to_manifest(each.obj()) for each in builders])
    engine.run()
    assert (dict(engine.bindings), list(engine.warnings)) == ({"default/p": "n"}, [])


@pytest.mark.parametrize(
    "pod",
    [
        make_pod("p").obj(),
        make_pod("p").init_container(cpu=1).obj(),
        make_pod("p").requests(cpu=0.1 + 0.2).obj(),
    ],
)
def test_a_written_pod_counts_the_same_in_filters_and_scores(pod):
    assert Decoder().decode(to_manifest(pod))[0].incoming == pod.incoming


def test_a_limit_does_not_become_a_request():
    pod = Pod("default", "p", "", PodSpec((Container("c", limits={"cpu": 10**9}),)))
    assert Decoder().decode(to_manifest(pod))[0].incoming.requested.milli_cpu == 0


def test_a_changed_node_has_its_new_amounts_and_numpys_numbers_become_plain():
    node = Node("n", written_allocatable={"cpu": 10**9}, allocatable=Resources(milli_cpu=np.int64(2000)))
    assert to_manifest(node)["status"] == {"allocatable": {"cpu": "2"}}
    assert "weight: 2" in yaml.safe_dump(to_manifest(Queue("q", weight=np.int64(2))))


@frozen(eq=False)
class LaterQueue(Queue):
    burst: int = 0


@pytest.mark.parametrize(
    ("obj", "field"),
    [
        (LaterQueue("q", burst=3), "Queue/q: burst"),
        (Queue("q", weight=0), "Queue/q: weight"),
        (Pod("default", "p", "", PodSpec(disks=(("ebs a", False),))), "Pod/p: spec.disks"),
        (PodGroup("default", "g", "", min_task_member={"a": 1}), "min_task_member"),
        (evolve(make_pod_group("g").topology("rack").obj(), api_group="scheduling.volcano.sh"), "topology_key"),
        (make_pod("p").requests(gpu=0.5).obj(), "nvidia.com/gpu.*a whole number"),
        (make_node("N_1").obj(), "metadata.name"),
    ],
)
def test_a_field_that_cannot_be_written_is_named(obj, field):
    with pytest.raises(InputError, match=f"^to_manifest: .*{field}"):
        to_manifest(obj)


@pytest.mark.parametrize(("other", "text"), [({1}, "set"), (Namespace("a"), "Namespace"), (make_pod("p"), "forget")])
def test_any_other_type_gets_the_error_that_json_expects(other, text):
    with pytest.raises(TypeError, match=text):
        json.dumps(other, default=to_manifest)


@pytest.mark.parametrize("memory", ["1.1Gi", "0.3Gi", "1.5Gi", "15.6Gi", "2.5Ti", "512Mi", "1000Mi", "8G", "1234567"])
def test_a_size_is_written_as_it_was_given(memory):
    (container,) = to_manifest(make_pod("p").requests(cpu=0.1234, memory=memory).obj())["spec"]["containers"]
    assert container["resources"]["requests"] == {"cpu": "0.1234", "memory": memory}
    assert to_manifest(make_node("n").capacity(memory=memory).obj())["status"]["allocatable"]["memory"] == memory


def test_the_group_of_a_volcano_job_can_be_written():
    task = {"name": "worker", "replicas": 2, "template": {"spec": {"containers": [{"name": "c", "image": "app"}]}}}
    job = {"apiVersion": "batch.volcano.sh/v1alpha1", "kind": "Job", "metadata": {"name": "j"}}
    (group,) = (each for each in Decoder().decode({**job, "spec": {"tasks": [task]}}) if isinstance(each, PodGroup))
    assert to_manifest(group)["spec"]["minMember"] == 2
