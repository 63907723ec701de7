"""The objects of the official ``kubernetes`` client count as their manifests."""

import subprocess
import sys
from datetime import datetime, timedelta, timezone

import pytest

from gangsched import Engine, GangschedError, replay_trace
from gangsched_framework.plain import plain_document
from tests.scheduler.why.manifests import GPU, node, obj


@pytest.fixture(scope="module")
def k8s():
    from kubernetes import client  # slow to import, so only these tests pay for it

    return client


def pod_spec(k8s, **spec):
    container = k8s.V1Container(name="main", image="app", resources=k8s.V1ResourceRequirements(limits={GPU: "4"}))
    return k8s.V1PodSpec(containers=[container], restart_policy="Never", **spec)


def new_pod(k8s, name, meta=None, phase=None, **spec):
    status = phase and k8s.V1PodStatus(phase=phase)
    return k8s.V1Pod(metadata=k8s.V1ObjectMeta(name=name, **meta or {}), spec=pod_spec(k8s, **spec), status=status)


def new_node(k8s, name):
    status = k8s.V1NodeStatus(allocatable={GPU: "8", "pods": "110"})
    return k8s.V1Node(metadata=k8s.V1ObjectMeta(name=name), status=status)


def new_job(k8s, name):
    spec = k8s.V1JobSpec(parallelism=2, backoff_limit=0, template=k8s.V1PodTemplateSpec(spec=pod_spec(k8s)))
    return k8s.V1Job(metadata=k8s.V1ObjectMeta(name=name), spec=spec)


def running(*objects):
    engine = Engine()
    engine.apply(*objects)
    engine.run()
    return engine


def test_an_object_becomes_what_the_client_would_send(k8s):
    port = k8s.V1ContainerPort(container_port=80, host_ip="10.0.0.1")
    pod = new_pod(k8s, "p", {"labels": {"snake_case": "kept"}}, host_pid=True, node_selector={})
    pod.spec.containers[0].ports = [port]
    sent = k8s.ApiClient().sanitize_for_serialization(pod)
    assert plain_document(pod) == {"apiVersion": "v1", "kind": "Pod", **sent}


def test_a_time_becomes_utc(k8s):
    time = datetime(2026, 1, 1, 2, tzinfo=timezone(timedelta(hours=2)))
    assert plain_document(k8s.V1ObjectMeta(creation_timestamp=time)) == {"creationTimestamp": "2026-01-01T00:00:00Z"}


@pytest.mark.parametrize(
    ("name", "api_version", "kind"),
    [
        ("V1Deployment", "apps/v1", "Deployment"),
        ("V1PriorityClass", "scheduling.k8s.io/v1", "PriorityClass"),
        ("V1JobList", "batch/v1", "JobList"),
        ("CoreV1Event", "v1", "Event"),
        ("EventsV1Event", "events.k8s.io/v1", "Event"),
        ("ResourceV1ResourceClaim", "resource.k8s.io/v1", "ResourceClaim"),
    ],
)
def test_the_class_gives_the_kind(k8s, name, api_version, kind):
    model = getattr(k8s, name)
    empty = model.model_construct(**dict.fromkeys(model.attribute_map))
    assert plain_document(empty) == {"apiVersion": api_version, "kind": kind}


def test_every_call_takes_them(k8s):
    nodes, job, pod = [new_node(k8s, name) for name in "ab"], new_job(k8s, "j"), new_pod(k8s, "p")
    engine = running(k8s.V1NodeList(items=nodes), job, pod, k8s.V1Role(metadata=k8s.V1ObjectMeta(name="r")))
    assert (len(engine.bindings), engine.warnings) == (3, [])
    assert engine.whatif(fit=pod, add_nodes=new_node(k8s, "c")).document()["fit"]["copies"] == 3
    assert engine.whatif(drain=nodes[0]).document()["evicted"]
    for call, target, left in (("fail", job, 1), ("evict", pod, 2), ("finish", pod, 2), ("delete", job, 1)):
        fork = engine.fork()
        getattr(fork, call)(target)
        assert len(fork.cluster.pods) == left
    engine.drain(nodes[0])
    assert engine.cluster.nodes["a"].node.unschedulable


def test_a_custom_resource_may_hold_them(k8s):
    tasks = [{"name": "w", "replicas": 2, "template": k8s.V1PodTemplateSpec(spec=pod_spec(k8s))}]
    assert len(running(node("a"), obj("batch.volcano.sh/v1alpha1", "Job", "v", spec={"tasks": tasks})).bindings) == 2


def test_the_events_of_a_watch_add_and_delete(k8s):
    def event(kind, name):
        pod = new_pod(k8s, name, {"uid": name, "resource_version": "1"}, "Running", node_name="a")
        return {"type": kind, "object": pod, "raw_object": plain_document(pod)}

    engine = running(node("a"), event("ADDED", "p"), event("ADDED", "q"))
    engine.apply(event("DELETED", "p"))
    assert list(engine.cluster.pods) == ["default/q"]
    engine.apply(event("ADDED", "r"), event("DELETED", "r"), event("DELETED", "q"), event("ADDED", "q"))
    engine.apply({"type": "BOOKMARK", "object": {"metadata": {"resourceVersion": "9"}}})
    assert (list(engine.cluster.pods), engine.warnings) == (["default/q"], [])


def test_a_trace_may_hold_them(k8s):
    events = [{"gangsched_trace": 1}, {"t": 0, "add": new_node(k8s, "a")}, {"t": 1, "add": new_pod(k8s, "p")}]
    assert replay_trace(events, quiet=True).bindings == {"default/p": "a"}


@pytest.mark.parametrize(
    ("source", "message"),
    [
        (lambda k8s: new_pod(k8s, "p").to_dict(), "pass the client's object itself"),
        (pod_spec, "`kind` is missing"),
        (lambda k8s: new_pod(k8s, "Bad_Name"), "metadata.name"),
    ],
)
def test_a_mistake_is_named(k8s, source, message):
    with pytest.raises(GangschedError, match=message):
        Engine().apply(source(k8s))


def test_a_class_of_an_older_client_is_read():
    """Before the client used pydantic, its classes were plain, and had the same ``attribute_map``."""

    class V1Namespace:
        attribute_map = {"api_version": "apiVersion", "kind": "kind", "metadata": "metadata"}
        api_version = kind = None
        metadata = {"name": "team"}

    assert plain_document(V1Namespace()) == obj("v1", "Namespace", "team")


@pytest.mark.slow
def test_the_engine_does_not_import_the_client():
    program = "import sys, gangsched; gangsched.Engine().apply([]); sys.exit('kubernetes' in sys.modules)"
    assert subprocess.run([sys.executable, "-c", program], check=False).returncode == 0


def test_why_takes_an_object_in_place_of_its_name(k8s):
    job, pod = new_job(k8s, "train"), new_pod(k8s, "train")
    engine = running(new_node(k8s, "n"), job, pod)
    targets = job, pod, engine.core.pod("default/train")
    assert [engine.why(each).job for each in targets] == ["job/default/train", *["pod/default/train"] * 2]
    with pytest.raises(GangschedError, match="job/absent is not known"):
        engine.why(new_job(k8s, "absent"))
    with pytest.raises(GangschedError, match="expected a name"):
        engine.why(3)


def test_whatif_asks_for_the_keyword_of_a_positional_argument(k8s):
    with pytest.raises(GangschedError, match=r"whatif takes only keywords.*whatif\(add=pod\)"):
        Engine().whatif(new_pod(k8s, "p"))
