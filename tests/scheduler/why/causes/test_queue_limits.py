"""When a queue of Volcano or of a kube profile is the cause, and which reservations the answer names."""

import pytest

from gangsched_framework.objects import QUEUE_NAME
from tests.scheduler.why.manifests import GPU, conf, loaded, node, pod, queue
from tests.scheduler.why.readings import asking, lines, offering, profile, volcano_group, volcano_pods

PROPORTION = conf(second="predicates proportion")
CAPACITY = conf(second="predicates capacity")
OVERCOMMIT = conf(second="overcommit predicates")
FAIR = profile(plugins={"queueSort": {"enabled": [{"name": "DRF"}, {"name": "Proportion"}]}})
TREE = conf(second="predicates capacity")
TREE["tiers"][1]["plugins"][1]["enableHierarchy"] = True
OVERSTATED = "Enqueue counts its minResources, which ask for more than the 4 GPUs of its pods."
OVERCOMMITTED = f"overcommit: the cluster would need 0 + 16 {GPU}, above its overcommit limit of 9.6"


def job(name, to, *gpus, minimum=None, reserves=None, phase=None, on=None, **spec):
    asked = {"minResources": {GPU: reserves}} if reserves else {}
    pods = volcano_pods(name, *gpus, **spec, **({"nodeName": on} if on else {}))
    if on:
        pods, phase = [each | {"status": {"phase": "Running"}} for each in pods], "Running"
    return [volcano_group(name, minimum or len(gpus) or 1, phase, queue=to, **asked), *pods]


def of_j(*manifests, config, gpus=8):
    answers = {each.job: each for each in loaded(node("n", gpus), *manifests, config=config).why()}
    return lines(answers["podgroup/default/j"])


def limited(name, gpus, **spec):
    return queue(name, capability={GPU: gpus}, **spec)


def guaranteed(name, gpus, **spec):
    return queue(name, guarantee={"resource": {GPU: gpus}}, **spec)


@pytest.mark.parametrize(
    ("manifests", "config", "limit"),
    [
        ([limited("a", 3), *job("j", "a", 4)], PROPORTION, "queue a would hold 4 GPUs, above its capability of 3"),
        (
            [limited("a", 5), *job("old", "a", 2, on="n"), *job("j", "a", 4)],
            PROPORTION,
            "queue a would hold 6 GPUs, above its capability of 5",
        ),
        (
            [queue("a", capability={GPU: 4, "cpu": "500m"}), *job("j", "a", 4)],
            PROPORTION,
            "queue a would hold 1 CPU, above its capability of 0.5",
        ),
        (
            [
                limited("p", 5, parent="root"),
                queue("a", parent="p"),
                queue("b", parent="p", deserved={GPU: 2, "cpu": 1}),
                *job("old", "b", 2, on="n"),
                *job("j", "a", 4),
            ],
            TREE,
            "queue p would hold 6 GPUs, above its capability of 5",
        ),
    ],
)
def test_the_capability_that_the_job_would_pass_is_named(manifests, config, limit):
    assert of_j(*manifests, config=config) == [f"queue: needs 1 pod of 4 GPUs, but {limit}."]


@pytest.mark.parametrize("resource", ["cpu", "memory"])
def test_a_kube_profile_too_reads_a_capability_of_no_cpus_or_memory_as_no_limit(resource):
    own = asking(pod("p", meta={"annotations": {QUEUE_NAME: "a"}}), {"cpu": 1, "memory": 1, GPU: 8})
    manifests = offering(node("n"), {"memory": "1Gi"}), guaranteed("b", 4), own
    with_zero, without = (
        loaded(*manifests, queue("a", capability=limits), config=FAIR).why("p") for limits in ({resource: 0}, {})
    )
    assert (with_zero.cause, with_zero.text()) == ("queue", without.text())


@pytest.mark.parametrize(
    ("capability", "more"), [(7, ["Also, queue a would hold 16 GPUs, above its capability of 7."]), (8, [])]
)
def test_a_capability_of_the_whole_cluster_is_no_limit_of_its_own(capability, more):
    assert of_j(limited("a", capability), *job("j", "a", 8, 8), config=PROPORTION) == [
        "capacity: needs 2 pods of 8 GPUs; 1 fits. The cluster has 8 of 8 GPUs free, 8 too few.",
        *more,
    ]


@pytest.mark.parametrize(
    ("gpus", "brief"),
    [
        (4, "queue: needs 1 pod of 4 GPUs. Queue a deserves that much, but other queues hold it."),
        (5, "capacity: needs 1 pod of 5 GPUs; 0 fit. The cluster has 0 of 8 GPUs free, 5 too few."),
    ],
)
def test_borrowers_are_the_cause_only_within_the_deserved_share_and_the_largest_comes_first(gpus, brief):
    queues = (queue(name, deserved={GPU: share}) for name, share in {"a": 4, "b": 1, "c": 1, "d": 1}.items())
    others = *job("x", "b", 2, on="n"), *job("y", "c", 5, on="n"), *job("z", "d", 1, on="n")
    assert of_j(*queues, *others, *job("j", "a", gpus), config=CAPACITY) == [
        brief,
        "Borrowed: queue c holds 5 GPUs and deserves 1, queue b holds 2 GPUs and deserves 1.",
    ]


@pytest.mark.parametrize(
    ("deserved", "held", "cause"),
    [({GPU: 4, "cpu": 2}, 1, "queue"), ({GPU: 4, "cpu": 2}, 2, "capacity"), ({GPU: 4, "cpu": 1}, 1, "capacity")],
)
def test_the_deserved_share_must_hold_each_resource_beside_what_the_queue_has(deserved, held, cause):
    others = *job("own", "a", held, on="n"), *job("x", "b", 8 - held, on="n")
    found = of_j(queue("a", deserved=deserved), queue("b"), *others, *job("j", "a", 3), config=CAPACITY)
    assert found[0].partition(":")[0] == cause


def test_a_queue_that_deserves_nothing_has_no_claim_on_borrowers():
    found = of_j(queue("a"), queue("b"), *job("x", "b", 8, on="n"), *job("j", "a", 3), config=CAPACITY)
    assert found[0].startswith("capacity:")


def test_a_capability_of_no_devices_is_a_limit_and_one_of_pods_is_none():
    limits = queue("a", capability={GPU: 0, "pods": 1})
    assert of_j(limits, *job("j", "a", 1), config=PROPORTION) == [
        "queue: needs 1 pod of 1 GPU, but queue a would hold 1 GPU, above its capability of 0."
    ]


def test_a_closed_default_queue_gets_no_hint_on_its_name():
    closed = queue("default") | {"status": {"state": "Closed"}}
    assert of_j(closed, *job("j", "default", 1), config=PROPORTION) == [
        "queue: needs 1 pod of 1 GPU, but queue default is closed."
    ]


def test_admitted_jobs_that_fill_the_cluster_on_paper_are_a_matter_of_the_queue():
    stuck = job("stuck", "a", 1, reserves=6, phase="Inqueue", nodeSelector={"no": "node"})
    assert of_j(queue("a"), *stuck, *job("j", "a", 8, reserves=8), config=PROPORTION) == [
        "queue: needs 1 pod of 8 GPUs, which the nodes have free, but"
        f" proportion: queue a would need 6 + 8 {GPU}, above its realCapability limit of 8.",
        "These jobs were admitted before it and still wait: podgroup/default/stuck.",
    ]


def test_neither_admitted_jobs_nor_guarantees_are_blamed_for_a_capability_below_the_job():
    stuck = job("stuck", "a", 1, reserves=1, phase="Inqueue", nodeSelector={"no": "node"})
    assert of_j(limited("a", 3), guaranteed("b", 1), *stuck, *job("j", "a", 4, reserves=4), config=PROPORTION) == [
        "queue: needs 1 pod of 4 GPUs, but queue a would hold 5 GPUs, above its capability of 3."
    ]


def test_a_full_cluster_without_borrowers_is_no_fault_of_a_queue():
    assert of_j(queue("a", deserved={GPU: 8}), pod("old", nodeName="n"), *job("j", "a", 4), config=CAPACITY) == [
        "capacity: needs 1 pod of 4 GPUs; 0 fit. The cluster has 0 of 8 GPUs free, 4 too few."
    ]


def test_borrowers_are_not_blamed_while_enough_is_free():
    queues = queue("a", deserved={GPU: 8}), queue("b", deserved={GPU: 1})
    others = *job("x", "b", 4, on="n"), *job("y", "b", 4, on="m")
    assert of_j(node("m"), *queues, *others, *job("j", "a", 8), config=CAPACITY) == [
        "fragmentation: needs 1 pod of 8 GPUs; 0 fit. 8 GPUs are free, but no node has 8."
    ]


def test_min_resources_above_the_whole_cluster_are_a_matter_of_capacity():
    assert of_j(queue("a"), *job("j", "a", 4, reserves=16), config=OVERCOMMIT) == [
        f"capacity: the cluster is too small to admit it ({OVERCOMMITTED}).",
        OVERSTATED,
    ]


def test_a_limit_of_the_whole_cluster_is_a_matter_of_capacity():
    assert of_j(
        queue("a"), *job("old", "a", 2, on="n", reserves=2), *job("j", "a", 4, reserves=8), config=PROPORTION
    ) == [
        "capacity: the cluster is too small to admit it"
        f" (proportion: queue a would need 2 + 8 {GPU}, above its realCapability limit of 8).",
        OVERSTATED,
    ]


def test_min_resources_of_the_whole_cluster_are_refused_by_a_guarantee():
    assert of_j(queue("a"), guaranteed("b", 2), *job("j", "a", 4, reserves=8), config=PROPORTION) == [
        "queue: needs 1 pod of 4 GPUs, which the nodes have free, but"
        f" proportion: queue a would need 0 + 8 {GPU}, above its realCapability limit of 6."
        " These amounts are guaranteed to other queues, even when unused: 2 GPUs to queue b.",
        OVERSTATED,
    ]


@pytest.mark.parametrize(
    ("own", "is_overstated"),
    [
        (job("j", "a", 4, reserves=16), True),
        (job("j", "a", 4, reserves=16, labels={"spark-role": "driver", "role": "driver"}), False),
    ],
)
def test_the_min_resources_of_a_driver_are_not_called_too_high(own, is_overstated):
    assert of_j(queue("a"), *own, config=OVERCOMMIT)[1:] == [OVERSTATED] * is_overstated


def test_only_the_admitted_jobs_that_reserve_room_below_the_limit_are_named():
    def stuck(name, to, **more):
        return job(name, to, 1, phase="Inqueue", nodeSelector={"no": "node"}, **more)

    queues = limited("p", 6, parent="root"), queue("a", parent="p"), queue("b", parent="p"), queue("c", parent="root")
    others = *stuck("sibling", "b", reserves=2), *stuck("modest", "b"), *stuck("stranger", "c", reserves=1)
    empty = job("empty", "b", reserves=2, phase="Inqueue")
    assert of_j(*queues, *others, *empty, *job("j", "a", 4, reserves=4), config=TREE) == [
        "queue: needs 1 pod of 4 GPUs, but queue p would hold 8 GPUs, above its capability of 6.",
        "These jobs were admitted before it and still wait: podgroup/default/sibling.",
        "Admitted PodGroups without pods still reserve their minResources: podgroup/default/empty.",
    ]


def test_only_the_guarantees_of_sibling_queues_are_named():
    parents = guaranteed("p", 3, parent="root", capability={GPU: 7}), guaranteed("q", 1, parent="root")
    children = guaranteed("a", 1, parent="p"), guaranteed("b", 2, parent="p"), guaranteed("c", 1, parent="q")
    (summary,) = of_j(*parents, *children, *job("j", "a", 6), config=TREE)
    assert summary.endswith(". These amounts are guaranteed to other queues, even when unused: 2 GPUs to queue b.")


@pytest.mark.parametrize(("plugins", "is_unread"), [("proportion", True), ("capacity", False), ("drf", False)])
def test_only_proportion_is_said_to_ignore_deserved(plugins, is_unread):
    line = "Only the plugin capacity reads the deserved of queue a; proportion shares by weight."
    found = of_j(queue("a", deserved={GPU: 8}), *job("j", "a", 8, 8), config=conf(second=f"predicates {plugins}"))
    assert found[1:] == [line] * is_unread


def test_a_refusal_of_enqueue_is_added_to_another_cause():
    assert of_j(queue("a"), *job("j", "a", 8, 8, reserves=16), config=OVERCOMMIT) == [
        "capacity: needs 2 pods of 8 GPUs; 1 fits. The cluster has 8 of 8 GPUs free, 8 too few.",
        f"Volcano's enqueue refuses it: {OVERCOMMITTED}.",
    ]


@pytest.mark.parametrize(
    ("manifests", "reason"),
    [
        ([limited("a", 3), *job("j", "a", 4)], "its queue refuses it, whichever jobs end"),
        ([limited("a", 4), *job("old", "a", 1, on="n"), *job("j", "a", 4)], "no running job has a known end"),
        (job("j", "missing", 4), "its queue refuses it, whichever jobs end"),
        ([queue("a"), *job("j", "a", 9)], "it fits no node, whichever jobs end"),
    ],
)
def test_the_forecast_says_if_no_end_of_another_job_would_help(manifests, reason):
    assert loaded(node("n"), *manifests, config=PROPORTION).why("j").forecast.reason == reason
