"""``whatif --fit`` counts the copies of a workload, each with its own groups, claims and labels."""

import json

import pytest

from tests import kueue_manifests as kueue
from tests.scheduler.cli.whatif_answers import document, lines, whatif
from tests.scheduler.why.manifests import dumped, job, node, obj, pod, priority_class, queue, template, vcjob, with_meta
from tests.scheduler.why.situations import HOST, REQUIRED, app, plain, running_on


def copies(folder, cluster, *workload):
    fit = document(folder, cluster, "--fit", list(workload))["fit"]
    return fit["copies"], fit["pods"], fit["cause"]


@pytest.mark.parametrize(("gpus", "head"), [(3, "0 copies fit"), (4, "1 copy fits"), (9, "2 copies fit")])
def test_the_answer_says_what_one_more_copy_lacks(tmp_path, gpus, head):
    first, second = lines(tmp_path, [node("a", gpus)], "--fit", [job("j", 2, template(2))])
    assert (first, second.split(": ")[:2]) == (f"{head}, of 2 pods each.", ["One more", "capacity"])


@pytest.mark.parametrize(("most", "fitting"), [(7, 3), (1, 1)])
def test_the_search_says_that_it_has_ended_at_its_limit(tmp_path, monkeypatch, most, fitting):
    monkeypatch.setattr("gangsched.whatif.fit.MAX_PODS", most)
    first, second = lines(tmp_path, [node("a")], "--fit", [job("j", 2, template(0))])
    assert (int(first.split()[0]), second) == (fitting, f"More may fit: the search ends at {most} pods.")


def test_a_copy_that_would_evict_does_not_fit(tmp_path):
    cluster = [node("a"), priority_class("high", 9), running_on("old", 4)]
    assert document(tmp_path, cluster, "--fit", [pod("p", 4, priorityClassName="high")])["fit"] == {
        "copies": 1,
        "pods": 1,
        "cause": "capacity",
        "summary": "it would evict 1 pod.",
    }


@pytest.mark.parametrize(
    "workload",
    [
        [plain(suspend=True)],
        [pod("p"), pod("q", nodeName="a")],
        [pod("p"), pod("q") | {"spec": pod("q")["spec"] | {"nodeName": "a"}, "status": {"phase": "Succeeded"}}],
    ],
    ids=["no pod", "a bound pod", "a finished pod"],
)
def test_only_pending_pods_can_be_copied(tmp_path, workload):
    result = whatif(tmp_path, [node("a")], "--fit", workload)
    has_pods = workload[0]["kind"] == "Pod"
    fix = "remove their nodeName and status" if has_pods else "give a pod, or a workload that is not suspended"
    assert (result.exit_code, result.stderr.splitlines()[-1].partition(".json ")[2]) == (
        2,
        f"must describe pending pods only; {fix}",
    )


def test_standard_input_cannot_be_read_twice(tmp_path):
    result = whatif(tmp_path, [node("a")], "--fit", "-")
    assert result.stderr.endswith("--fit reads its input twice, so it cannot use standard input; name a file\n")


def test_each_copy_has_its_own_group(tmp_path):
    group = obj("scheduling.k8s.io/v1beta1", "PodGroup", "g", spec={"schedulingPolicy": {"gang": {"minCount": 2}}})
    pods = (pod(name, 2, schedulingGroup={"podGroupName": "g"}) for name in "ab")
    assert copies(tmp_path, [node("a", 11)], group, *pods) == (2, 2, "capacity")


def test_the_labels_that_name_a_copy_keep_only_its_own_pods_apart(tmp_path):
    term = {
        "labelSelector": {"matchExpressions": [{"key": "app", "operator": "In", "values": ["a"]}]},
        "topologyKey": HOST,
    }
    web = app("Deployment", "a", gpus=2, replicas=2)
    web["spec"]["template"]["spec"]["affinity"] = {"podAntiAffinity": {REQUIRED: [term]}}
    assert copies(tmp_path, [node("a"), node("b")], web) == (4, 2, "capacity")


def test_the_copies_share_a_queue_and_a_class_that_have_the_jobs_name(tmp_path):
    labels = {"labels": {"scheduling.volcano.sh/queue-name": "j"}}
    mine = vcjob("j", 1, template(2, meta=labels), queue="j", priorityClassName="j")
    assert copies(
        tmp_path, [node("a")], queue("j", capability={"nvidia.com/gpu": 6}), priority_class("j", 1), mine
    ) == (3, 1, "queue")


def test_manifests_with_generated_or_long_names_are_copied_apart(tmp_path):
    generated = [pod("", 1) | {"metadata": {"generateName": name}} for name in ("a-", "b-")]
    long = plain(f"{'x' * 23}-{'y' * 39}", each=template(1))
    assert copies(tmp_path, [node("a")], *generated, long) == (2, 3, "capacity")


def test_a_copy_of_a_dumped_job_starts_from_the_beginning(tmp_path):
    assert copies(tmp_path, [node("a")], dumped(plain(size=2, each=template(2)), succeeded=1)) == (2, 2, "capacity")


def test_the_last_copy_of_an_elastic_job_hears_what_the_others_leave(tmp_path):
    mine = vcjob("j", 4, template(1), minAvailable=1)
    fit = document(tmp_path, [node("a", 9)], "--fit", [mine])["fit"]
    assert (fit["copies"], fit["summary"]) == (
        2,
        "needs 3 more pods of 1 GPU; 0 fit. The cluster has 0 of 9 GPUs free, 3 too few. "
        "That copy would still start, with 1 of its 4 pods.",
    )


def test_each_copy_has_its_own_claim(tmp_path):
    disks = obj(
        "storage.k8s.io/v1",
        "StorageClass",
        "disks",
        provisioner="example.com/disks",
        volumeBindingMode="WaitForFirstConsumer",
    )
    spec = {"accessModes": ["ReadWriteOncePod"], "storageClassName": "disks", "resources": {"requests": {"storage": 1}}}
    mine = pod("p", 2, volumes=[{"name": "v", "persistentVolumeClaim": {"claimName": "data"}}])
    assert copies(tmp_path, [node("a"), disks], obj("v1", "PersistentVolumeClaim", "data", spec=spec), mine) == (
        4,
        1,
        "capacity",
    )


def test_the_selector_of_a_copys_controller_follows_its_labels(tmp_path):
    labels = {"app": "j"}
    each = template(2, meta={"labels": labels}, restartPolicy="Always")
    selector = {"matchExpressions": [{"key": "app", "operator": "In", "values": ["j"]}]}
    controller = obj("apps/v1", "ReplicaSet", "j", spec={"selector": selector, "template": each})
    assert copies(tmp_path, [node("a")], controller) == (4, 1, "capacity")


def test_the_rules_of_the_workload_that_are_not_modelled_are_named(tmp_path):
    mine = plain(each=template(meta={"labels": {"kai.scheduler/queue": "q"}}))
    assert document(tmp_path, [node("a")], "--fit", [mine])["not_judged"] == [
        "KAI's queues, gangs and GPU sharing are not modelled"
    ]


def test_a_node_selector_and_a_queue_label_that_have_the_jobs_name_stay(tmp_path):
    mine = kueue.job("a", "a", 2)
    mine["spec"]["template"]["spec"]["nodeSelector"] = {"pool": "a"}
    assert copies(tmp_path, [kueue.node(), kueue.flavor(), *kueue.queue("a", 5)], mine) == (2, 2, "queue")


def test_the_items_of_a_typed_list_are_copied(tmp_path):
    items = [{"metadata": {"name": "p"}, "spec": template(2)["spec"]}]
    (tmp_path / "pods.json").write_text(json.dumps({"apiVersion": "v1", "kind": "PodList", "items": items}))
    assert document(tmp_path, [node("a")], "--fit", str(tmp_path / "pods.json"))["fit"]["copies"] == 4


@pytest.mark.parametrize("name", ["p", "p-c0-0", "a-name-that-is-too-long-to-be-kept-in-a-copy"])
def test_the_answer_names_a_pod_as_its_manifest_does(tmp_path, name):
    assert document(tmp_path, [node("a")], "--fit", [pod(name, 9)])["fit"]["summary"].startswith(f"pod {name} needs")


def test_the_copies_share_a_claim_of_the_cluster_that_has_the_workloads_name(tmp_path):
    disks = obj(
        "storage.k8s.io/v1", "StorageClass", "disks", provisioner="x.io/d", volumeBindingMode="WaitForFirstConsumer"
    )
    spec = {"accessModes": ["ReadWriteMany"], "storageClassName": "disks", "resources": {"requests": {"storage": 1}}}
    cluster = [node("a"), disks, obj("v1", "PersistentVolumeClaim", "models", spec=spec)]
    mine = app("Deployment", "models", gpus=2, replicas=1)
    mine["spec"]["template"]["spec"]["volumes"] = [{"name": "v", "persistentVolumeClaim": {"claimName": "models"}}]
    assert copies(tmp_path, cluster, mine) == (4, 1, "capacity")


def kept_apart(name, replicas=1, selected="a", rule="required anti-affinity"):
    """A Deployment whose pods have the label ``app: a``."""
    web = with_meta(app("Deployment", "a", gpus=2, replicas=replicas), name=name)
    term = {"labelSelector": {"matchLabels": {"app": selected}}, "topologyKey": HOST}
    if rule == "topology spread":
        fields = {"topologySpreadConstraints": [term | {"maxSkew": 1, "whenUnsatisfiable": "DoNotSchedule"}]}
    else:
        fields = {"affinity": {"podAntiAffinity": {REQUIRED: [term]}}}
    web["spec"]["template"]["spec"] |= fields
    return web


@pytest.mark.parametrize("rule", ["required anti-affinity", "topology spread"])
@pytest.mark.parametrize(
    ("name", "opening"),
    [("a", "each copy gets its own labels, so its"), ("chart", "the copies share their labels, so their")],
)
def test_the_answer_says_whether_copies_that_keep_apart_share_their_labels(tmp_path, name, opening, rule):
    (caveat,) = document(tmp_path, [node("a"), node("b")], "--fit", [kept_apart(name, rule=rule)])["not_judged"]
    assert caveat.startswith(f"{opening} {rule} counts")


def test_more_replicas_keep_apart_where_copies_do_not(tmp_path):
    cluster = [node("a"), node("b"), kept_apart("a")]
    assert copies(tmp_path, cluster, kept_apart("a"))[0] == 7
    assert document(tmp_path, cluster, "--add", [kept_apart("a", replicas=8)])["starts"][0]["bound"] == 2


def test_a_rule_about_other_pods_draws_no_word_on_labels(tmp_path):
    assert "not_judged" not in document(tmp_path, [node("a")], "--fit", [kept_apart("a", selected="db")])


def test_a_copy_from_the_cluster_is_not_said_to_be_skipped(tmp_path):
    result = whatif(tmp_path, [node("a")], "--fit", [dumped(plain(size=2, each=template(2)), active=2)])
    assert (result.stderr, "skipped" in result.stdout, result.stdout[:12]) == ("", False, "2 copies fit")


def test_a_budget_is_checked_but_not_copied(tmp_path):
    def budget(**spec):
        return obj("policy/v1", "PodDisruptionBudget", "a", spec={"selector": {"matchLabels": {"app": "a"}}, **spec})

    result = whatif(tmp_path, [node("a")], "--fit", [kept_apart("chart"), budget(minAvailable=1)])
    assert (result.stderr, result.stdout[:12]) == ("", "4 copies fit")  # the label follows the budget's name
    assert whatif(tmp_path, [node("a")], "--fit", [kept_apart("chart"), budget(minAvailable=-1)]).exit_code == 2
