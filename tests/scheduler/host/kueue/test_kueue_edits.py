"""An edited waiting job fares as if it had been submitted so. An edit that an admission overrules gets a warning."""

import pytest
from attrs import evolve

from gangsched import Engine
from gangsched_framework.durations import SECOND
from gangsched_framework.testing import make_composite_pod_group, make_queue
from tests.kueue_manifests import GPU, after, cluster, job, kueue, priority_class, queue, queued, template
from tests.scheduler.host.kueue.lives import bound, gang, preset, warned
from tests.scheduler.host.kueue_objects import HIGH, PREEMPTS, group_pod, unlabelled, with_spec

QUEUE, CLASS = "kueue.x-k8s.io/queue-name", "kueue.x-k8s.io/priority-class"
CLASSES = [priority_class(value) for value in (1, 5, 9)]
SERVICES = ["Deployment", "StatefulSet", "LeaderWorkerSet"]


def labelled(manifest, labels):
    manifest["metadata"]["labels"] |= labels
    return manifest


def service(kind, to="x", *, replicas=2, gpus=1, priority=None, **pod_spec):
    pod = with_spec(template(gpus), restartPolicy="Always", **pod_spec)
    pod["metadata"]["labels"] = {"app": "s"}
    if kind == "LeaderWorkerSet":
        api, spec = "leaderworkerset.x-k8s.io/v1", {"leaderWorkerTemplate": {"size": 1, "workerTemplate": pod}}
    else:
        api, spec = "apps/v1", {"selector": {"matchLabels": {"app": "s"}}, "template": pod}
    manifest = queued(api, kind, "s", to, replicas=replicas, **spec)
    return labelled(manifest, {CLASS: f"p{priority}"} if priority else {})


def lone_pod(name, to="x"):
    return queued("v1", "Pod", name, to, **template()["spec"])


def from_server(manifest):
    manifest["metadata"] |= {"resourceVersion": "1", "uid": f"uid-{manifest['metadata']['name']}"}
    return manifest


@pytest.fixture(params=["fork", "checkpoint"])
def copied(request, tmp_path):
    def through_file(engine):
        engine.save(tmp_path / "state")
        return Engine.load(tmp_path / "state")

    return Engine.fork if request.param == "fork" else through_file


# --- waiting jobs -----------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("kind", SERVICES)
@pytest.mark.parametrize("slip", [{"to": "typo"}, {"gpus": 9}])
def test_a_waiting_service_starts_once_it_is_corrected(kind, slip, copied):
    engine = cluster(queue("x", 2))
    assert bound(engine, service(kind, **slip)) == {}
    engine = copied(engine)
    assert bound(engine, service(kind), job("b", "x")) == {"s": 2}
    assert not warned(engine, "Kueue")


@pytest.mark.parametrize("kind", SERVICES)
@pytest.mark.parametrize("edit", [{"priority": 9}, {"priorityClassName": "high"}])
def test_a_waiting_service_takes_a_new_priority_beside_a_resource_quota(kind, edit):
    limit = unlabelled(queued("v1", "ResourceQuota", "all", "", hard={f"requests.{GPU}": 2}))
    engine = cluster(queue("x", 2), CLASSES, HIGH, limit, job("a", "x", 2), job("b", "x", 2), service(kind))
    assert bound(engine, service(kind, **edit)) == {"a": 2}
    engine.delete("job/a")
    assert bound(engine) == {"s": 2}


@pytest.mark.parametrize(("kind", "first"), [("Deployment", "b"), ("StatefulSet", "s"), ("LeaderWorkerSet", "s")])
def test_only_a_deployment_goes_last_in_its_new_queue(kind, first):
    engine = cluster(queue("x", 2), job("a", "x", 2), service(kind, "typo"))
    engine.run_until(5 * SECOND)
    engine.apply(job("b", "x", 2))
    engine.apply(service(kind))
    engine.delete("job/a")
    assert bound(engine) == {first: 2}


def test_a_waiting_bare_pod_takes_a_new_queue_and_class():
    engine = cluster(queue("x", 1, **PREEMPTS), CLASSES, lone_pod("p", "typo"))
    assert bound(engine, lone_pod("p"), lone_pod("q")) == {"p": 1}
    assert bound(engine, labelled(lone_pod("q"), {CLASS: "p9"})) == {"q": 1}


@pytest.mark.parametrize(("total", "labels"), [(3, {}), (2, {QUEUE: "typo"})])
def test_a_waiting_pod_group_takes_a_new_size_or_queue(total, labels):
    engine = cluster(queue("x", 3))
    assert bound(engine, [labelled(group_pod(name, total), labels) for name in "pq"]) == {}
    assert bound(engine, group_pod("p"), group_pod("q")) == {"p": 1, "q": 1}


def test_a_waiting_pod_moves_to_the_group_that_it_now_names():
    stray = labelled(group_pod("q"), {"kueue.x-k8s.io/pod-group-name": "typo"})
    engine = cluster(queue("x", 2))
    assert bound(engine, group_pod("p"), stray) == {}
    assert bound(engine, group_pod("q")) == {"p": 1, "q": 1}


@pytest.mark.parametrize(("slip", "priority"), [({"gpus": 9}, 5), ({"priority": 1}, 9), ({"to": "closed"}, 5)])
def test_a_waiting_gang_under_the_preset_takes_its_edit_and_keeps_its_age(slip, priority):
    engine = preset(evolve(make_queue("closed").obj(), state="Closed"), gang("a"))
    engine.apply(gang("b", **{"priority": priority, **slip}), gang("c", priority=5))
    assert bound(engine, gang("b", priority=priority)) == {"a": 4}
    engine.delete(gang("a"))
    assert bound(engine) == {"b": 4}


@pytest.mark.parametrize("parent", [None, "root"])
def test_a_waiting_gang_with_a_lowered_minimum_is_admitted_in_part(parent):
    (large, *pods), small = gang("a", 6), gang("a", 3)[0]
    engine = preset(make_composite_pod_group("root").min_group_count(1).obj())
    assert bound(engine, evolve(large, parent_name=parent), pods) == {}
    assert bound(engine, evolve(small, parent_name=parent)) == {"a": 4}


def test_the_preset_creates_the_queue_that_an_edit_first_names():
    engine = preset(gang("a"), gang("b"))
    engine.apply(gang("b", to="new"))
    engine.delete(gang("a"))
    assert bound(engine) == {"b": 4}
    assert engine.cluster.jobs["podgroup/default/b"].queue == "new"


@pytest.mark.parametrize("scheduler", ["volcano", "default-scheduler"])
@pytest.mark.parametrize(("urgent_task", "first"), [(0, "v"), (1, "b")])
@pytest.mark.parametrize("minimums", [[4], [3, 4]])
def test_a_volcano_job_has_its_first_pods_priority_also_after_an_edit(scheduler, urgent_task, first, minimums):
    tasks = [{"name": name, "replicas": 2, "template": template()} for name in "mw"]
    tasks[urgent_task]["template"]["spec"]["priorityClassName"] = "high"
    engine = preset(HIGH, gang("a"))
    engine.apply(gang("b", priority=5))
    for minimum in minimums:
        spec = {"schedulerName": scheduler, "minAvailable": minimum, "tasks": tasks}
        engine.apply(unlabelled(queued("batch.volcano.sh/v1alpha1", "Job", "v", "", **spec)))
    engine.delete(gang("a"))
    assert bound(engine) == {first: 4}


def test_a_job_that_drops_its_queue_label_is_told_how_to_leave_kueue():
    engine, free = cluster(queue("x", 1), job("a", "x", 2)), unlabelled(job("a", "", 2))
    assert bound(engine, free) == {}
    assert warned(engine, "it stays in Kueue's queue x") == 1
    engine.delete(free)
    assert bound(engine, free) == {"a": 2}


# --- admitted jobs ----------------------------------------------------------------------------------------------------


def test_a_raised_class_lets_no_job_evict_one_of_the_same_class():
    engine = cluster(queue("x", 1, **PREEMPTS), CLASSES, job("a", "x", priority=5), job("b", "x", priority=5))
    assert after(engine, priority_class(5) | {"value": 20}) == {"a": 1}


@pytest.mark.parametrize("edit", [priority_class(9) | {"value": 2}, job("a", "x", priority=1)])
def test_a_running_job_with_a_lowered_priority_is_preempted_at_once(edit):
    engine = cluster(queue("x", 1, **PREEMPTS), CLASSES)
    assert after(engine, job("a", "x", priority=9), job("b", "x", priority=5)) == {"a": 1}
    assert after(engine, edit) == {"b": 1}
    assert engine.warnings == []


def test_a_dumped_priority_stays_until_its_class_changes():
    workload = from_server(kueue("Workload", "w", queueName="x", priority=7))
    workload["spec"]["podSets"] = [{"name": "main", "count": 1, "template": template()}]
    workload["metadata"]["ownerReferences"] = [{"apiVersion": "batch/v1", "kind": "Job", "name": "a", "uid": "uid-a"}]
    assignments = [{"name": "main", "flavors": {GPU: "a"}}]
    workload["status"] = {"admission": {"clusterQueue": "x", "podSetAssignments": assignments}}
    engine = cluster(queue("x", 1, **PREEMPTS), workload, from_server(job("a", "x", priority=1)))
    assert "b" not in bound(engine, from_server(priority_class(1)), priority_class(5), job("b", "x", priority=5))
    assert bound(engine, priority_class(1) | {"value": 2}) == {"b": 1}


@pytest.mark.parametrize("kind", ["Deployment", "StatefulSet"])
@pytest.mark.parametrize(("old", "new", "winner"), [(9, 1, "s"), (1, 9, "b")])
def test_a_running_service_keeps_its_priority_until_it_is_submitted_again(kind, old, new, winner):
    engine, edited = cluster(queue("x", 2, **PREEMPTS), CLASSES), service(kind, priority=new)
    bound(engine, service(kind, priority=old))
    assert bound(engine, edited, job("b", "x", 2, priority=5)) == {winner: 2}
    assert warned(engine, "Kueue") == warned(engine, "keeps its priority") == 1
    engine.delete(edited)
    assert bound(engine, edited) == {"b" if winner == "s" else "s": 2}


@pytest.mark.parametrize(("kind", "winner"), [("Deployment", "b"), ("StatefulSet", "s")])
def test_a_deployment_with_quota_for_one_more_pod_rolls_out_its_new_class(kind, winner):
    engine = cluster(queue("x", 3, **PREEMPTS), CLASSES)
    bound(engine, service(kind, priority=9))
    bound(engine, service(kind, priority=1))
    assert list(bound(engine, job("b", "x", 3, priority=5))) == [winner]
    assert warned(engine, "keeps its priority") == (winner == "s")


@pytest.mark.parametrize(
    ("obstacle", "new"),
    [
        ([], 2),
        (queue("x", 3, stopPolicy="Hold"), 1),
        ([*queue("x", 3, queueingStrategy="StrictFIFO"), job("head", "x", 2, priority=9)], 1),
    ],
    ids=["a misspelt class", "a held queue", "the head of a strict queue"],
)
def test_a_deployment_keeps_its_class_if_its_rollout_cannot_begin(obstacle, new):
    engine = cluster(queue("x", 3), CLASSES)
    bound(engine, service("Deployment", priority=9))
    bound(engine, obstacle)
    assert bound(engine, service("Deployment", priority=new)) == {"s": 2}
    assert warned(engine, "keeps its priority") == 1


def test_a_replicas_replacement_passes_an_equal_job_that_waits():
    engine = cluster(queue("x", 2))
    bound(engine, service("Deployment"))
    equal = job("b", "x")
    equal["spec"]["template"]["metadata"]["labels"] = {"app": "b"}
    bound(engine, equal)
    engine.evict(f"pod/{next(iter(engine.bindings))}")
    assert bound(engine) == {"s": 2}


def test_a_waiting_job_keeps_the_value_of_its_deleted_class(copied):
    engine = cluster(queue("x", 1), CLASSES)
    bound(engine, job("a", "x"))
    bound(engine, job("older", "x", priority=1))
    bound(engine, job("b", "x", priority=5))
    engine.delete(priority_class(5))
    engine = copied(engine)
    engine.delete("job/a")
    assert bound(engine) == {"b": 1}


@pytest.mark.parametrize("first", [1, 5], ids=["it was admitted in that class", "it got the class while it ran"])
def test_a_preempted_job_returns_although_its_class_was_deleted(first):
    engine = cluster(queue("x", 1, **PREEMPTS), CLASSES)
    bound(engine, job("a", "x", priority=first))
    bound(engine, job("a", "x", priority=1))
    engine.delete(priority_class(1))
    assert bound(engine, job("b", "x", priority=9)) == {"b": 1}
    engine.delete("job/b")
    assert bound(engine) == {"a": 1}


def test_an_admitted_job_of_an_older_checkpoint_outlives_its_class():
    engine = cluster(queue("x", 1, **PREEMPTS), CLASSES)
    bound(engine, job("a", "x", priority=1))
    [workload] = engine.api_server.controllers.kueue.members.workloads.values()
    workload.found_class = ""  # as 1.12.0 saved it
    engine.delete(priority_class(1))
    assert bound(engine, job("b", "x", priority=9)) == {"b": 1}
    engine.delete("job/b")
    assert bound(engine) == {"a": 1}


def test_a_job_that_grows_is_a_new_workload_and_needs_its_class():
    engine = cluster(queue("x", 4), CLASSES)
    bound(engine, job("a", "x", priority=5, completions=9))
    engine.delete(priority_class(5))
    assert bound(engine, job("a", "x", 2, priority=5, completions=9)) == {}
    assert bound(engine, priority_class(5)) == {"a": 2}


@pytest.mark.quick(only=["fork-Deployment"])
@pytest.mark.parametrize("kind", ["Deployment", "LeaderWorkerSet"])
def test_a_service_with_an_admitted_pod_keeps_its_queue_also_for_later_pods(kind, copied):
    engine, moved = cluster(queue("x", 1), queue("y", 8), service(kind)), service(kind, "y", replicas=3)
    assert bound(engine, moved) == {"s": 1}
    assert warned(engine, "Kueue") == warned(engine, "keeps the queue x") == 1
    engine = copied(engine)
    engine.evict(f"pod/{next(iter(engine.bindings))}")
    assert bound(engine) == {"s": 1}
    engine.delete(moved)
    assert bound(engine, moved) == {"s": 3}


@pytest.mark.parametrize("kind", ["StatefulSet", "LeaderWorkerSet"])
def test_an_admitted_service_is_not_charged_for_new_requests(kind):
    engine, larger = cluster(queue("x", 4)), service(kind, gpus=2)
    bound(engine, service(kind))
    assert bound(engine, larger, job("b", "x", 2)) == {"s": 2, "b": 2}
    assert warned(engine, "Kueue") == warned(engine, "keeps the quota of its old requests") == 1
    engine.delete(larger, "job/b")
    assert bound(engine, larger, job("b", "x", 2)) == {"s": 2}


def test_a_running_job_takes_its_new_queue_after_an_eviction(copied):
    engine = cluster(queue("x", 1, **PREEMPTS), queue("y", 1), CLASSES, job("a", "x"))
    assert after(engine, job("a", "y"), job("b", "x")) == {"a": 1}
    assert warned(engine, "keeps the queue x") == 1
    assert after(copied(engine), job("c", "x", priority=9)) == {"a": 1, "c": 1}


@pytest.mark.parametrize("edit", [{"to": "other"}, {"priority": 9}, {"gpus": 2}])
def test_an_edit_of_an_admitted_gang_is_warned_of(edit):
    engine = preset(gang("a"))
    engine.apply(gang("a"))
    assert not warned(engine, "Kueue")
    engine.apply(gang("a", **edit))
    assert warned(engine, "Kueue has admitted it, so it keeps") == 1


@pytest.mark.parametrize("kind", SERVICES)
def test_a_service_that_is_replaced_within_one_request_keeps_nothing(kind):
    engine, moved = cluster(queue("x", 2), queue("y", 2), service(kind)), service(kind, "y")
    engine.api_server.request(lambda: (engine.delete(moved), engine.apply(moved)))
    assert bound(engine, job("b", "x", 2)) == {"s": 2, "b": 2}
    assert not warned(engine, "Kueue")


def test_an_unchanged_job_keeps_the_priority_of_its_finished_pod_after_an_eviction():
    templates = {"head": with_spec(template(), priorityClassName="high"), "worker": template()}
    jobs = [{"name": name, "template": {"spec": {"template": pod}}} for name, pod in templates.items()]
    manifest = queued("jobset.x-k8s.io/v1alpha2", "JobSet", "a", "x", replicatedJobs=jobs)
    engine = cluster(queue("x", 2), HIGH, CLASSES)
    bound(engine, manifest)
    engine.finish(min(engine.bindings))
    engine.apply(manifest)
    assert bound(engine, queue("x", 2, stopPolicy="HoldAndDrain"), job("b", "x", 2, priority=1)) == {}
    assert bound(engine, queue("x", 2)) == {"a": 1}


def test_a_job_that_grows_takes_its_new_queue_without_a_warning():
    engine = cluster(queue("x", 1), queue("y", 2), job("a", "x", completions=9))
    assert after(engine, job("a", "y", 2, completions=9)) == {"a": 2}
    assert engine.warnings == []


@pytest.mark.parametrize("kind", SERVICES)
@pytest.mark.parametrize("policy", ["kube", "kueue"])
def test_applying_a_service_unchanged_gives_no_warning(kind, policy):
    default_class = priority_class(3) | {"metadata": {"name": "default"}}
    engine = cluster(queue("default", 2), default_class, policy=policy)
    for _ in range(2):
        assert bound(engine, unlabelled(service(kind))) == {"s": 2}
    assert not warned(engine, "keeps")
