"""What a name means to ``delete``, ``finish`` and ``explain``, and what goes with the thing that it names."""

import pytest
from attrs import evolve

from gangsched import Engine, GangschedError
from gangsched.host.server.lookup import find_of_kueue
from gangsched.host.server.names import Name, means, means_other_job, select
from gangsched_framework.testing import make_composite_pod_group, make_pod, make_pod_group
from tests.scheduler.host.running import app, created, ran
from tests.scheduler.why.manifests import job, loaded, node, obj, pod, priority_class, queue, quota, template, vcjob

LAB = {"namespace": "lab"}


def refusal(call, *arguments):
    with pytest.raises(GangschedError) as caught:
        call(*arguments)
    return str(caught.value)


def group_names(engine):
    return sorted(each.name for each in engine.cluster.groups.values())


def forest():
    """top holds mid and the leaf b, and mid holds the leaf a. The leaf c stands alone."""
    parents = {"top": "", "mid": "top"}
    inner = [evolve(make_composite_pod_group(name).obj(), parent_name=parent) for name, parent in parents.items()]
    parents = {"a": "mid", "b": "top", "c": ""}
    leaves = [evolve(make_pod_group(name).obj(), parent_name=parent) for name, parent in parents.items()]
    engine = Engine()
    engine.apply(inner, leaves, (make_pod(f"{name}-0").in_group(name).obj() for name in "abc"))
    return engine


@pytest.mark.parametrize("verb", ["delete", "finish"])
@pytest.mark.parametrize(
    ("name", "groups", "pods"),
    [
        ("top", ["c"], ["c-0"]),
        ("cpg/mid", ["b", "c", "top"], ["b-0", "c-0"]),
        ("pg/default/a", ["b", "c", "mid", "top"], ["b-0", "c-0"]),
        ("a-0", ["a", "b", "c", "mid", "top"], ["b-0", "c-0"]),
    ],
)
def test_a_group_goes_with_everything_below_it(verb, name, groups, pods):
    engine = forest()
    getattr(engine, verb)(name)
    assert (group_names(engine), created(engine)) == (groups, pods)


def test_finish_takes_a_group_or_a_pod_as_an_object():
    engine = forest()
    engine.finish(engine.cluster.groups["compositepodgroup/default/mid"])
    engine.finish(engine.cluster.pods["default/c-0"])
    assert (group_names(engine), created(engine)) == (["b", "c", "top"], ["b-0"])


def test_groups_that_are_each_others_parents_can_be_deleted():
    engine = Engine()
    engine.apply(evolve(make_composite_pod_group(name).obj(), parent_name=parent) for name, parent in ("ab", "ba"))
    engine.delete("a")
    assert group_names(engine) == []


def test_a_group_goes_with_the_pods_that_wait_for_another_scheduler():
    engine = Engine()
    engine.apply(make_pod_group("g").obj(), make_pod("p").in_group("g").scheduler("other").obj(), make_pod("q").obj())
    engine.delete("g")
    assert created(engine) == ["q"]


@pytest.mark.parametrize(("name", "left"), [("rs/web-1", ["q", "r"]), ("pg/absent", ["p", "r"])])
def test_a_controller_or_a_group_that_only_its_pods_name_can_be_deleted(name, left):
    engine = Engine()
    owned = evolve(make_pod("p").owner("ReplicaSet", "web-1").obj(), workload=("Deployment", "web"))
    engine.apply(owned, make_pod("q").in_group("absent").obj(), make_pod("r").obj())
    assert list(engine.cluster.jobs) == ["deployment/default/web", "podgroup/default/absent", "pod/default/r"]
    engine.delete(name)
    assert created(engine) == left


@pytest.mark.parametrize(
    ("name", "namespace", "found"),
    [
        ("both", None, ["default/both"]),
        ("both", "lab", ["lab/both"]),
        ("lab/both", "default", ["lab/both"]),
        ("there", None, ["lab/there"]),
        ("pg/absent", None, ["lab/there"]),
    ],
)
def test_without_a_namespace_default_is_searched_first_and_then_all_others(name, namespace, found):
    there = pod("there", meta=LAB, schedulingGroup={"podGroupName": "absent"})
    targets = loaded(pod("both"), pod("both", meta=LAB), there).api_server.targets
    assert [each.key for each in targets.deletion_of([name], namespace).objects] == found


def test_a_name_of_several_things_is_refused_and_a_pods_key_is_not():
    engine = loaded(node("x"), queue("x"), priority_class("x", 1), pod("x"), job("x", 1, scheduling=None))
    assert refusal(engine.delete, "x") == (
        "x is ambiguous; name one of Job/default/x, Pod/default/x, Node/x, Queue/x, PriorityClass/x"
    )
    engine.finish("default/x")
    assert created(engine) == ["x-00000"]


def test_a_group_wins_over_a_pod_of_its_name_only_if_that_is_its_only_pod():
    engine = Engine()
    engine.apply(make_pod_group("g").obj(), *(make_pod(name).in_group("g").obj() for name in "gh"))
    assert refusal(engine.delete, "g") == "g is ambiguous; name one of PodGroup/default/g, Pod/default/g"
    engine.delete("h")
    engine.delete("g")
    assert (group_names(engine), created(engine)) == ([], [])


def test_job_means_a_volcano_job_only_if_no_batch_job_has_the_name():
    engine = loaded(job("x", 1, scheduling=None), vcjob("x", 1))
    engine.delete("job/x")
    assert list(engine.cluster.workloads) == ["VolcanoJob/default/x"]
    engine.delete("jobs/x")
    assert list(engine.cluster.workloads) == []


def test_a_service_or_a_claim_needs_its_kind():
    request = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": 1}}}
    service = obj("v1", "Service", "web", spec={"selector": {"app": "web"}})
    engine = loaded(app("StatefulSet", "web"), service, obj("v1", "PersistentVolumeClaim", "web", spec=request))
    for name in ("web", "svc/web", "pvc/default/web"):
        engine.delete(name)
        assert "no object has this name" in refusal(engine.delete, name)


@pytest.mark.parametrize(
    ("verb", "name", "said"),
    [
        ("finish", "a", "a is a Node; only a pod or a job can finish"),
        ("finish", "quota/team", "quota/team is a ResourceQuota; only a pod or a job can finish"),
        ("finish", 3, "finish takes a pod, a group or a name, not a int"),
        ("finish", "lab/train", 'lab/train: {ended}; did you mean "default/train"?'),
        ("finish", "trian", 'trian: {ended}; did you mean "train"?'),
        ("finish", "node/default/a", 'node/default/a: {ended}; did you mean "a"?'),
        ("finish", "/train", '/train: {ended}; did you mean "default/train"?'),
        ("explain", "trian", 'pod default/trian is not known; did you mean "default/train"?'),
        ("explain", "node/default/zzzzzzzz", "pod node/default/zzzzzzzz is not known"),
    ],
)
def test_a_wrong_name_is_refused_with_a_hint(verb, name, said):
    engine = ran(node("a"), quota(8), pod("train"))
    ended = "no pod or job has this name, or it has already ended"
    assert refusal(getattr(engine, verb), name) == said.format(ended=ended)


def test_explain_reads_pod_as_a_namespace_first():
    engine = loaded(node("a"), pod("p"), pod("p", meta={"namespace": "pod"}))
    assert engine.explain("pod/p").pod == engine.explain("pod/pod/p").pod != engine.explain("p").pod


@pytest.mark.parametrize(
    ("source", "finds"),
    [(job("j"), True), (job("other"), False), (pod("p"), True), (pod("other"), False), ("p", True)],
)
def test_a_deletion_says_whether_the_cluster_has_what_it_names(source, finds):
    engine = loaded(job("j", each=template(0)), pod("p"))
    assert engine.api_server.targets.deletion_of([source]).finds_any == finds


OF_KUEUE = ["ClusterQueue/default/q", "LocalQueue/default/q", *(f"LocalQueue/{each}" for each in ("a/q", "a/r", "b/s"))]


@pytest.mark.parametrize(
    ("text", "namespace", "key"),
    [
        ("q", "default", ""),
        ("cq/q", "a", "ClusterQueue/default/q"),
        ("lq/q", "a", "LocalQueue/a/q"),
        ("lq/a/q", "default", "LocalQueue/a/q"),
        ("lq/q", None, "LocalQueue/default/q"),
        ("lq/r", None, "LocalQueue/a/r"),
        ("lq/r", "default", ""),
    ],
)
def test_an_object_of_kueue_is_named_with_its_kind(text, namespace, key):
    assert find_of_kueue(OF_KUEUE, text, namespace) == key


def test_a_local_queue_of_several_other_namespaces_is_ambiguous():
    said = refusal(find_of_kueue, [*OF_KUEUE, "LocalQueue/b/r"], "lq/r", None)
    assert said == "lq/r is ambiguous; name one of LocalQueue/a/r, LocalQueue/b/r"


@pytest.mark.parametrize(
    ("text", "kind", "namespace", "is_meant", "is_other_job"),
    [
        ("x", "job", None, True, False),
        ("x", "vcjob", "lab", True, False),
        ("x", "job", "default", False, False),
        ("ax", "job", None, False, False),
        ("lab/x", "job", "default", True, False),
        ("Jobs.batch/x", "job", None, True, False),
        ("job/default/x", "job", None, False, False),
        ("job/x", "vcjob", None, True, True),
        ("vcjob/x", "vcjob", None, True, False),
        ("jobs.batch.volcano.sh/x", "job", None, True, True),
        ("vcjob/x", "pod", None, False, False),
        ("priorityclasses/x", "priorityclass", None, True, False),
        ("a/job/lab/x", "job", None, False, False),
    ],
)
def test_a_name_is_read_as_kubectl_reads_it(text, kind, namespace, is_meant, is_other_job):
    name = Name(kind, "lab", "x")
    assert (means(text, name, namespace), means_other_job(text, name)) == (is_meant, is_other_job)


INDEX = {
    Name("job", "default", "x"): 1,
    Name("podgroup", "default", "x"): 1,
    Name("job", "a", "x"): 2,
    Name("job", "a", "train"): 3,
    Name("job", "b", "train"): 4,
    Name("node", "", "n"): 5,
}


@pytest.mark.parametrize(
    ("text", "namespace", "found"),
    [("x", None, "job/default/x"), ("x", "a", "job/a/x"), ("b/train", None, "job/b/train"), ("n", "a", "node/n")],
)
def test_one_of_several_names_is_selected(text, namespace, found):
    assert str(select(text, namespace, INDEX)) == found


@pytest.mark.parametrize(
    ("text", "namespace", "said"),
    [
        ("train", None, "train is ambiguous; name one of job/a/train, job/b/train"),
        ("train", "c", "train is not known in namespace c; there is job/a/train, job/b/train"),
        ("trian", None, 'trian is not known; did you mean "train"?'),
    ],
)
def test_a_name_that_selects_none_or_several_is_refused(text, namespace, said):
    assert refusal(select, text, namespace, INDEX) == said
