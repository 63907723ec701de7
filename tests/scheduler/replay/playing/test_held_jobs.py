"""A job that ends while something holds it names that hold, as it does if the replay is cut earlier."""

import pytest

from gangsched_framework.objects import QUEUE_NAME
from tests import kueue_manifests as kueue
from tests.scheduler.replay.noted import DURATION, GPU, columns, marked, noted
from tests.scheduler.replay.traces import HEADER, add
from tests.scheduler.why.manifests import job, node, obj, queue, quota, template

TWO_GPUS = template(2, meta={"annotations": {DURATION: "1h"}})
OVER_QUOTA = f"not created: it would exceed requests.{GPU} of ResourceQuota team"


def job_set(**fields):
    jobs = [{"name": name, "template": {"spec": {"template": TWO_GPUS, **fields}}} for name in "xy"]
    return obj("jobset.x-k8s.io/v1alpha2", "JobSet", "b", spec={"replicatedJobs": jobs})


WORKLOADS = {
    "a gang": lambda **fields: job("b", 2, TWO_GPUS, **fields),
    "lone pods": lambda **fields: job("b", 2, TWO_GPUS, scheduling=None, **fields),
    "a JobSet": job_set,
}


def played(cluster, second, *, is_cancelled, until=200, metadata=None, **options):
    """A first Job takes four GPUs. The ``second`` comes after 10 s, and may be cancelled 100 s later."""
    first, second = (marked(each, **metadata or {}) for each in (job("a", 2, TWO_GPUS), second))
    events = [HEADER, add(0, [*cluster, first]), add(10, second)]
    events += [{"t": 110, "delete": second}] if is_cancelled else []
    return noted(events, until=f"{until}s", **options)


def reasons(replay):
    return {row["why"] for row in (*replay.whole_jobs, *replay.pods) if row["why"]}


@pytest.mark.parametrize("policy", ["kube", "volcano"])
@pytest.mark.parametrize("gpus", [4, 6], ids=["no pod is created", "one pod is created"])
@pytest.mark.parametrize("workload", WORKLOADS.values(), ids=WORKLOADS)
def test_a_job_that_ends_under_a_quota_names_it(workload, gpus, policy):
    cluster = [node("n", 16), quota(gpus)]
    timed_out = played(cluster, workload(activeDeadlineSeconds=100), is_cancelled=False, policy=policy)
    assert reasons(timed_out) == {OVER_QUOTA}
    cancelled = played(cluster, workload(), is_cancelled=True, policy=policy)
    assert reasons(cancelled) == {f"deleted; {OVER_QUOTA}"}


def test_a_job_that_times_out_at_its_queues_limit_names_it():
    cluster = [node("n", 16), queue("q", capability={GPU: 4})]
    late = job("b", 2, TWO_GPUS, activeDeadlineSeconds=100)
    replay = played(cluster, late, is_cancelled=False, policy="proportion", metadata={"annotations": {QUEUE_NAME: "q"}})
    assert columns(replay.whole_jobs, "outcome why")[1] == (
        "failed",
        f"passed over: queue q: {GPU} 8 would exceed deserved 4",
    )


@pytest.mark.parametrize("name, word", [("lab", "ClusterQueue"), ("lba", "LocalQueue")])
def test_a_job_that_is_cancelled_under_kueue_gives_kueues_reason(name, word):
    cluster = [kueue.flavor(), kueue.node(), *kueue.queue("lab", 5)]
    options = {"is_cancelled": True, "policy": "kueue", "metadata": {"labels": {"kueue.x-k8s.io/queue-name": name}}}
    cut, whole = (played(cluster, job("b", 2, TWO_GPUS), until=end, **options).jobs[1]["why"] for end in (100, 200))
    assert whole == f"deleted; {cut}"
    assert word in whole


def test_a_job_may_be_cancelled_in_the_instant_in_which_its_flavor_goes():
    held = marked(job("b", 2, TWO_GPUS), labels={"kueue.x-k8s.io/queue-name": "lab"})
    events = [HEADER, add(0, [kueue.flavor(), kueue.node(), *kueue.queue("lab", 1), held])]
    replay = noted([*events, {"t": 10, "delete": [kueue.flavor(), held]}], policy="kueue")
    assert reasons(replay) == {"deleted; not created: Kueue has not admitted its job"}


def test_a_job_that_is_cancelled_as_it_arrives_is_not_judged():
    brief = job("b", 2, TWO_GPUS)
    replay = noted([HEADER, add(0, [node("n"), quota(0), brief]), {"t": 0, "delete": brief}])
    assert reasons(replay) == {"deleted; not admitted"}


def test_a_gang_that_could_start_without_its_held_pod_keeps_its_rejection():
    elastic = job("b", 2, TWO_GPUS, scheduling={"schedulingPolicy": {"gang": {"minCount": 1}}})
    replay = played([node("n", 4), quota(6)], elastic, is_cancelled=True)
    assert reasons(replay) == {f"deleted; 0/1 nodes are available: 1 Insufficient {GPU}."}


def test_a_tree_of_which_a_quota_has_admitted_one_child_names_the_quota():
    pod_spec = {"containers": TWO_GPUS["spec"]["containers"]}
    cliques = [{"name": name, "spec": {"roleName": name, "replicas": 1, "podSpec": pod_spec}} for name in "xy"]
    tree = obj("grove.io/v1alpha1", "PodCliqueSet", "b", spec={"replicas": 1, "template": {"cliques": cliques}})
    replay = played([node("n", 16), quota(6)], tree, is_cancelled=True, operator_gangs="always")
    assert replay.whole_jobs[1]["why"] == f"deleted; {OVER_QUOTA}"
    assert [row["why"] for row in replay.jobs[1:]] == [
        f"deleted; another gang of its tree was refused: {OVER_QUOTA}",
        f"deleted; {OVER_QUOTA}",
    ]


def test_a_job_that_is_gone_draws_no_warning_that_its_quota_was_ignored():
    replay = played([node("n", 16), quota(4)], job("b", 2, TWO_GPUS), is_cancelled=True)
    assert replay.other_warnings == []
