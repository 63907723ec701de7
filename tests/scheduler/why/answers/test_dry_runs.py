"""An answer tells what its dry run does apart from the engine's past, and from what the dry run cannot repeat."""

import pytest

from gangsched import Engine, make_pod_group, make_pods
from gangsched.why.causes import creation
from gangsched.why.diagnosis import diagnose
from gangsched.why.state.cluster import Cluster
from gangsched_framework.api import unschedulable
from tests.scheduler.why.manifests import GPU, job, node, obj, priority_class, quota, template, with_meta

CLASSES = priority_class("low", 1), priority_class("high", 9)


def plain_job(name, priority="low", gpus=8, size=1, **spec):
    each = template(gpus, meta={"annotations": {"gangsched.dev/duration": "1h"}}, priorityClassName=priority)
    return job(name, size, each, scheduling=None, **spec)


def after_run(*objects, **options):
    engine = Engine(**options)
    engine.apply(*CLASSES, *objects)
    engine.run()
    return engine


def preempted_once(victim):
    engine = after_run(node("n1"), victim)
    engine.apply(plain_job("urgent", "high"))
    engine.run()
    engine.finish("job/urgent")
    engine.run()
    return engine


@pytest.mark.parametrize(("namespace", "is_offered"), [("default", True), ("kube-system", False)])
def test_no_remedy_evicts_a_system_pod_a_second_time(namespace, is_offered):
    engine = preempted_once(with_meta(plain_job("old"), namespace=namespace))
    engine.apply(plain_job("new"))
    assert ("raise-priority" in [each.kind for each in engine.why("job/new").remedies]) == is_offered


def test_a_remedy_says_that_its_victim_restarts_again():
    workers = {"name": "w", "template": {"spec": plain_job("", gpus=4, size=2, backoffLimit=0)["spec"]}}
    spec = {"replicatedJobs": [workers], "failurePolicy": {"maxRestarts": 9}}
    engine = after_run(node("n1"), obj("jobset.x-k8s.io/v1alpha2", "JobSet", "old", spec=spec))
    engine.evict(next(iter(engine.bindings)))
    engine.run()
    assert "restarted" in engine.why("jobset/old").text(1000)
    engine.apply(plain_job("new", gpus=4))
    (remedy,) = (each for each in engine.why("job/new").remedies if each.kind == "raise-priority")
    assert remedy.restarts == ("JobSet/default/old",)


def test_a_copy_does_not_fit_by_evicting_a_drained_pod_again():
    engine = after_run(node("n1"), plain_job("old"))
    engine.apply(node("n2"))
    assert engine.whatif(drain="n1", fit=plain_job("urgent", "high")).document()["fit"]["copies"] == 0


def test_a_copy_does_not_fit_if_kueue_evicts_for_it():
    api, labels = "kueue.x-k8s.io/v1beta2", {"kueue.x-k8s.io/queue-name": "team"}
    flavor = {"name": "any", "resources": [{"name": name, "nominalQuota": 8} for name in ("cpu", GPU)]}
    spec = {
        "namespaceSelector": {},
        "preemption": {"withinClusterQueue": "LowerPriority"},
        "resourceGroups": [{"coveredResources": ["cpu", GPU], "flavors": [flavor]}],
    }
    queues = obj(api, "ClusterQueue", "all", spec=spec), obj(api, "LocalQueue", "team", spec={"clusterQueue": "all"})
    engine = after_run(
        node("n1"), obj(api, "ResourceFlavor", "any"), *queues, with_meta(plain_job("old"), labels=labels)
    )
    fit = engine.whatif(fit=with_meta(plain_job("urgent", "high"), labels=labels)).document()["fit"]
    assert (fit["copies"], fit["summary"]) == (0, "it would evict 1 pod.")


def test_the_list_adds_up_the_users_of_a_quota_once(monkeypatch):
    engine = after_run(node("n1"), quota(2), [plain_job(f"j{number}", gpus=1) for number in range(6)])
    counted, quota_usage = [], creation.quota_usage
    monkeypatch.setattr(creation, "quota_usage", lambda pods: counted.extend(pods) or quota_usage(pods))
    details = [each.details for each in engine.why()]
    assert details == [("The quota is used by job/default/j0 (1), job/default/j1 (1).",)] * 4
    assert len(counted) == 2


def test_a_job_does_not_start_after_its_own_end():
    engine = after_run(node("n1"), plain_job("sweep", gpus=4, size=3))
    assert "the end of some pods of job/default/sweep" in engine.why("job/sweep").forecast.text()


# --- pods that only the dry run has -----------------------------------------------------------------------------------


def about_to_start_its_next_index(size):
    indexed = {"completions": 5, "completionMode": "Indexed", "backoffLimitPerIndex": 0}
    engine = after_run(node("n1"), plain_job("sweep", gpus=4, size=size, **indexed))
    engine.apply(plain_job("urgent", "high", gpus=8 // size))
    return engine


def test_another_jobs_new_pod_leaves_the_remedies():
    engine = about_to_start_its_next_index(size=1)
    engine.apply(node("n2", 4), plain_job("train"))
    assert "add-nodes" in [each.kind for each in engine.why("job/train").remedies]


def test_a_job_with_a_new_pod_is_told_why_it_gets_no_remedy():
    engine = about_to_start_its_next_index(size=3)
    answer = engine.why("job/sweep")
    assert (answer.cause, answer.remedies) == ("capacity", ())
    assert "its controller has yet to create" in answer.text(1000)
    engine.run()
    assert engine.why("job/sweep").remedies


# --- failed bindings --------------------------------------------------------------------------------------------------


class Licence:
    def pre_bind(self, state, pod, node_name):
        return unschedulable("no licence is left") if pod.name.startswith("train") else None


def members(name, group):
    return make_pods(2, name).requests(gpu=1).in_group(group).obj()


@pytest.mark.parametrize("policy", ["kube", "fifo"])
def test_a_gang_that_pre_bind_rejects_is_gated(policy):
    gang = make_pod_group("g").min_count(2).obj(), members("train", "g")
    engine = after_run(node("n1"), *gang, policy=policy, plugins=[Licence])
    for each in (engine, engine.fork()):
        answer = each.why("g")
        assert (answer.cause, answer.summary) == ("gated", "it fits, but its last attempt failed: no licence is left")


def test_a_gang_that_only_lacked_a_domain_is_not_gated_during_its_backoff():
    group = make_pod_group("g").min_count(2).topology("rack").condition("PodGroupInitiallyScheduled", "True")
    engine = after_run(node("n1"), group.obj(), members("serve", "g"), plugins=[Licence])
    assert not engine.bindings
    engine.apply(node("n2", labels={"rack": "a"}))
    cluster = Cluster(engine)  # as in `replay --why`, which makes no dry run
    assert diagnose(cluster, cluster.jobs.goal(cluster.jobs.by_name["podgroup/default/g"])).cause is None


def test_the_answer_quotes_the_hosts_failure_to_bind():
    engine = Engine()
    engine.host.bind_call = lambda bind: "the webhook denies it"
    engine.apply(node("n1"), make_pod_group("g").min_count(2).obj(), members("train", "g"))
    engine.run()
    assert engine.why("g").text(1000).count("the webhook denies it") == 1
