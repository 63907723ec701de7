"""A manifest or trace that is written from memory gets a message, and following that message works."""

import json
import re

import pytest
import yaml

from gangsched import Engine, GangschedError, replay_trace, to_manifest
from gangsched_framework.objects import QUEUE_NAME
from gangsched_framework.testing import make_node, make_pod, make_pod_group, make_queue

NODE = to_manifest(make_node("n").capacity(gpu=8, pods=110).obj())
SMALL_QUEUE = make_queue("team").capability(gpu=1).obj()
VOLCANO = "scheduling.volcano.sh/v1beta1"


def manifest(api, kind, name, annotations=(), **spec):
    return {"apiVersion": api, "kind": kind, "metadata": {"name": name, "annotations": dict(annotations)}, "spec": spec}


def pod(annotations=(), **spec):
    return manifest("v1", "Pod", "p", annotations, **to_manifest(make_pod("p").requests(gpu=2).obj())["spec"], **spec)


def run(*objects, policy=None):
    engine = Engine(policy=policy)
    engine.apply(NODE, *objects)
    engine.run()
    return engine


def error_of(call, *arguments):
    with pytest.raises(GangschedError) as caught:
        call(*arguments)
    return str(caught.value)


def advised_field(message):
    """Return the field that the message shows, with ``g`` for each placeholder."""
    return yaml.safe_load(re.sub(r"\b[A-Z]+\b", "g", re.search(r"\w+: \{.*\}", message)[0]))


@pytest.mark.parametrize("guess", [{}, {"workloadRef": {}}, {"workloadRef": {"templateName": "t"}}])
def test_one_error_gives_a_tree_its_workload_refs(guess):
    def tree(fields):
        api, spec = "scheduling.k8s.io/v1alpha3", {"schedulingPolicy": {"basic": {}}, **fields}
        leaf = manifest(api, "PodGroup", "g", parentCompositePodGroupName="root", **spec)
        return [manifest(api, "CompositePodGroup", "root", **spec), leaf, pod(schedulingGroup={"podGroupName": "g"})]

    assert run(tree(advised_field(error_of(run, tree(guess))))).bindings == {"default/p": "n"}


def test_one_error_names_a_roots_policy_and_its_workload_ref():
    root = manifest("scheduling.k8s.io/v1alpha3", "CompositePodGroup", "root", priority=0)
    policy, reference = error_of(run, root).split(", and beside it ")
    root["spec"] |= advised_field(reference) | {"schedulingPolicy": yaml.safe_load(policy.partition("such as")[2])}
    leaf = make_pod_group("g").parent("root").min_count(1).obj()
    assert run(root, leaf, pod(schedulingGroup={"podGroupName": "g"})).bindings == {"default/p": "n"}


@pytest.mark.parametrize("field", ["podGroupName", "podGroup"])
def test_a_guessed_field_leads_to_the_scheduling_group(field):
    corrected = pod(**advised_field(error_of(run, pod(**{field: "g"}))))
    bound = [len(run(make_pod_group("g").min_count(count).obj(), corrected).bindings) for count in (1, 2)]
    assert bound == [1, 0]


def test_the_unread_group_name_leads_to_the_key_that_forms_a_gang():
    group = manifest(VOLCANO, "PodGroup", "g", minMember=2)
    guessed = run(group, pod({"scheduling.volcano.sh/group-name": "g"}, schedulerName="volcano"))
    (warning,) = guessed.warnings
    corrected = run(group, pod({warning.split()[-1]: "g"}, schedulerName="volcano"))
    assert (len(guessed.bindings), len(corrected.bindings)) == (1, 0)


def test_a_missing_priority_class_is_called_missing():
    urgent = pod(priorityClassName="urgent")
    known = {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": {"name": "urgent"}, "value": 7}
    assert error_of(run, urgent).endswith("that PriorityClass is missing; add its manifest before this object")
    assert error_of(run, known, pod(priorityClassName="urgnt")).endswith("did you mean urgent?")
    assert run(known, urgent).core.pod("default/p").priority == 7


@pytest.mark.parametrize("header", [[], [{"gangsched_trace": 1}]])
@pytest.mark.parametrize("guess", [{"time": 0, "type": "ADDED"}, {"type": "ADDED", "time": 0}, {"t": 0, "op": "add"}])
def test_a_guessed_trace_leads_to_lines_that_replay(guess, header, tmp_path):
    trace, objects = tmp_path / "events.jsonl", [NODE, pod()]
    trace.write_text("\n".join(map(json.dumps, [*header, *(guess | {"object": each} for each in objects)])))
    shown = re.findall(r"\{.*?\}", error_of(replay_trace, trace))
    lines = [json.loads(line.replace("MANIFEST", json.dumps(objects))) for line in shown]
    assert replay_trace([*header, *lines], quiet=True).bindings == {"default/p": "n"}


@pytest.mark.parametrize(("policy", "scheduler"), [("proportion", "default-scheduler"), ("volcano", "volcano")])
def test_a_volcano_groups_annotation_leads_to_spec_queue(policy, scheduler):
    def with_spec(**spec):
        group = manifest(VOLCANO, "PodGroup", "g", {QUEUE_NAME: "team"}, minMember=1, **spec)
        member = pod({"scheduling.k8s.io/group-name": "g"}, schedulerName=scheduler)
        engine = run(SMALL_QUEUE, group, member, policy=policy)
        return len(engine.bindings), sum(text.endswith("set spec.queue to team") for text in engine.warnings)

    assert with_spec() == with_spec(queue="default") == (1, 1)
    assert with_spec(queue="team") == (0, 0)


def test_a_namespaces_queue_counts_only_if_the_job_names_it():
    cluster = [SMALL_QUEUE, manifest("v1", "Namespace", "default", {QUEUE_NAME: "team"})]
    engine = run(cluster, pod(schedulerName="volcano"))
    assert engine.bindings
    assert sum("in the queue team only if the job itself names it" in text for text in engine.warnings) == 1
    assert not run(cluster, pod({QUEUE_NAME: "team"}, schedulerName="volcano")).bindings
