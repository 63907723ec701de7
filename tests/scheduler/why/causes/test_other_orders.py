"""A job that the scheduler refuses although it fits: what ``why`` says, counts and advises."""

import random
from collections import Counter
from itertools import product

import pytest

from gangsched.why.answers.waiting_jobs import waiting_jobs
from gangsched.why.evidence.other_order import MAY_FIT
from gangsched.why.state.cluster import Cluster
from gangsched_framework.status import unschedulable
from tests.scheduler.engine.volcano.racks import hypernode
from tests.scheduler.replay.traces import composite, group
from tests.scheduler.why.manifests import GPU, conf, loaded, node, pod, queue, template, vcjob, with_change

HOST, REQUIRED = "kubernetes.io/hostname", "requiredDuringSchedulingIgnoredDuringExecution"
KUBE = {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration", "profiles": [{}]}
CONFIGS = {"default-scheduler": KUBE, "volcano": conf()}
TWO_NODES = [node("a"), node("b")]
LABELLED = {"labels": {"app": "x"}}
TERM = {"topologyKey": HOST, "labelSelector": {"matchLabels": {"app": "x"}}}
each_scheduler = pytest.mark.parametrize("scheduler", CONFIGS)


def gang(*sizes, name="g", minimum=0, parent="", in_rack=False, **spec):
    """A gang whose pods have these numbers of GPUs."""
    own = group(name, minimum or len(sizes), parent)
    own["spec"] |= {"priority": spec.get("priority", 0)}
    if in_rack:
        own["spec"]["schedulingConstraints"] = {"topology": [{"key": "rack"}]}
    spec["schedulingGroup"] = {"podGroupName": name}
    return [own, *(pod(f"{name}-{at}", size, 3 * size, **spec) for at, size in enumerate(sizes))]


def after_run(*manifests, **options):
    engine = loaded(*manifests, **options)
    engine.run()
    return engine


def answer(*manifests, **options):
    [only] = after_run(*manifests, **options).why()
    return only


def fits(nodes, sizes):
    for choice in product(range(len(nodes)), repeat=len(sizes)):
        free = list(nodes)
        for at, size in zip(choice, sizes, strict=True):
            free[at] -= size
        if min(free) >= 0:
            return True
    return False


@pytest.mark.quick(only=[])
@each_scheduler
def test_the_answer_agrees_with_an_exhaustive_search(scheduler):
    seen = Counter()
    for seed in range(80):
        rng = random.Random(seed)
        nodes = rng.choices([4, 6, 8], k=rng.randint(2, 3))
        sizes = [size for size in sorted(rng.sample(range(1, 7), 2)) for _ in range(rng.randint(1, 3))]
        cluster = (node(f"n{at}", gpus) for at, gpus in enumerate(nodes))
        for each in after_run(*cluster, *gang(*sizes, schedulerName=scheduler), config=CONFIGS[scheduler]).why():
            claim = None if MAY_FIT in each.summary else "would fit" in each.summary
            assert claim in (None, fits(nodes, sizes)), (seed, each.summary)
            seen[claim] += 1
    assert min(seen[True], seen[False]) >= 5


@each_scheduler
def test_the_named_order_starts_the_job(scheduler):
    config = CONFIGS[scheduler]
    assert answer(*TWO_NODES, *gang(1, 1, 8, schedulerName=scheduler), config=config).brief == (
        "fragmentation: needs 3 pods with 10 GPUs in all, which would fit if g-2 went first. "
        "The scheduler's own order leaves no node for g-2."
    )
    assert len(after_run(*TWO_NODES, *gang(8, 1, 1, schedulerName=scheduler), config=config).bindings) == 3


def test_a_packing_that_every_order_misses_is_not_denied():
    """The pods of 4 GPUs must share a node, and the scheduler spreads them."""
    summary = answer(node("a", 8), node("b", 9), *gang(3, 3, 3, 4, 4)).summary
    assert summary.endswith(MAY_FIT)
    assert "would fit" not in summary


def test_the_dry_run_overrides_the_configured_order_of_children():
    children = *gang(1, 1, name="x", parent="top"), *gang(8, 8, 8, name="y", parent="top")
    found = answer(*map(node, "abcd"), composite("top", 2), *children, group_scheduling={"childOrder": "smallest"})
    assert "would fit if 3 pods like y-0 went first." in found.summary


def test_optional_pods_must_go_last():
    children = *gang(1, 1, name="x", minimum=1, parent="top"), *gang(8, name="y", parent="top")
    summary = answer(*TWO_NODES, composite("top", 2), *children).summary
    assert "would fit if y-0 went first, then x-0, before its optional pods." in summary


def test_a_pod_may_need_its_leader_placed_first():
    own, worker, leader = gang(1, 1)
    worker["spec"]["affinity"] = {"podAffinity": {REQUIRED: [TERM]}}
    leader["metadata"] |= LABELLED
    assert "would fit if g-1 went first" in answer(*TWO_NODES, own, worker, leader).summary


def test_a_job_would_fit_in_a_hypernode():
    job = vcjob("j", 2, template(1, 3), networkTopology={"mode": "hard", "highestTierAllowed": 1})
    job["spec"]["tasks"][0]["name"] = "decode"
    job["spec"]["tasks"] += [{"name": "head", "replicas": 1, "template": template(1, 3)}]
    job["spec"]["tasks"] += [{"name": "prefill", "replicas": 1, "template": template(8, 8)}]
    racks = hypernode("r", 1, "a", "b"), hypernode("s", 1, "c", "d")
    found = answer(*map(node, "abcd"), *racks, job, config=conf(second="predicates nodeorder network-topology-aware"))
    assert found.brief.startswith("topology: it would fit if j-prefill-0 went first.")


def test_a_users_plugin_takes_part_in_the_proof_and_keeps_nothing():
    reserved = Counter()

    class OneEach:
        def filter(self, state, pod, node):
            return unschedulable("taken") if reserved[node.name] >= most else None

        def reserve(self, state, pod, node_name):
            reserved[node_name] += 1

        def unreserve(self, state, pod, node_name):
            reserved[node_name] -= 1

    for most in (1, 2):
        assert ("would fit" in answer(*TWO_NODES, *gang(1, 1, 8), plugins=[OneEach]).summary) == (most == 2)
        assert not any(reserved.values())


@each_scheduler
def test_asking_changes_no_later_decision(scheduler):
    def bindings(asks):
        jobs = (each for name in "gh" for each in gang(1, 1, 8, name=name, schedulerName=scheduler))
        engine = after_run(*TWO_NODES, *jobs, config=CONFIGS[scheduler])
        if asks:  # without a fork, as a replay's --why does
            assert ["would fit" in each.summary for each in waiting_jobs(Cluster(engine), ()).values()] == [True, True]
        engine.apply(node("c"), pod("late", 2, schedulerName=scheduler))
        engine.run()
        return dict(engine.bindings)

    assert bindings(asks=True) == bindings(asks=False) != {}


def test_the_order_is_not_blamed_for_a_job_ahead_in_the_session():
    """The gang f holds node a while it waits for the terminating pod to leave node b."""
    leaving = pod("old", meta={"deletionTimestamp": "2030-01-01T00:00:00Z"}, nodeName="b", schedulerName="volcano")
    jobs = *gang(8, 8, name="f", schedulerName="volcano"), *gang(1, 2, schedulerName="volcano")
    found = after_run(*TWO_NODES, leaving, *jobs, config=conf(second="predicates nodeorder")).why()[1]
    assert found.summary.endswith("or for jobs ahead of it.")


def test_preemption_is_not_said_to_free_too_little():
    """1.37 spreads the small pods over both emptied nodes. In 1.38 the second follows the first, to save a victim."""
    manifests = [*TWO_NODES, *(pod(f"low-{name}", nodeName=name) for name in "ab"), *gang(1, 1, 8, priority=9)]
    assert answer(*manifests, emulated_version="1.37").preemption == (
        "Preemption does not help: the scheduler would not place it even without the 2 pods of lower priority."
    )
    assert after_run(*manifests).bindings == {"default/g-0": "a", "default/g-1": "a", "default/g-2": "b"}


def test_preemption_is_not_said_to_free_too_little_if_the_order_of_pods_is_to_blame():
    """The two pods of 3 GPUs share a node in 1.38, so the second pod of 5 finds none."""
    low = (pod(f"low-{name}", nodeName=name) for name in "ab")
    assert answer(*TWO_NODES, *low, *gang(3, 3, 5, 5, priority=9)).preemption == (
        "Preemption does not help: the scheduler would not place it even without the 2 pods of lower priority."
    )


@pytest.mark.parametrize("rule", ["port", "anti-affinity"])
@pytest.mark.parametrize("sizes", [(4, 4, 4, 4, 4), (1, 1, 1), (1, 1, 2)])
def test_a_racks_count_heeds_one_pod_per_node(rule, sizes):
    """A running pod with the same rule has taken one node of the first rack."""
    own, *pods = *gang(*sizes, in_rack=True, meta=LABELLED), pod("old", 0, meta=LABELLED, nodeName="n0")
    for each in pods:
        if rule == "port":
            each["spec"]["containers"][0]["ports"] = [{"containerPort": 80, "hostPort": 80}]
        else:
            each["spec"]["affinity"] = {"podAntiAffinity": {REQUIRED: [TERM]}}
    nodes = (node(f"n{at}", labels={"rack": f"r{at // 2}"}) for at in range(6))
    assert "the best of 3, r1, fits 2." in answer(*nodes, own, *pods).summary


@each_scheduler
def test_packing_comes_before_new_nodes_and_starts_the_job(scheduler):
    manifests = [*TWO_NODES, *gang(1, 1, 8, schedulerName=scheduler)]
    packing, nodes = loaded(*manifests, config=CONFIGS[scheduler]).why("g").remedies[:2]
    assert (packing.kind, nodes.kind) == ("change-config", "add-nodes")
    assert packing.text.endswith("changes the placement of all jobs")
    manifests, config = with_change(manifests, CONFIGS[scheduler], packing.document()["change"])
    assert len(after_run(*manifests, config=config).bindings) == 3


def test_packing_keeps_the_other_arguments_of_binpack():
    config = conf(second="predicates nodeorder binpack")
    own = {"binpack.weight": 0, "binpack.cpu": 2, "binpack.resources": "example.com/fpga"}
    config["tiers"][1]["plugins"][2]["arguments"] = own
    packing = loaded(*TWO_NODES, *gang(1, 1, 8, schedulerName="volcano"), config=config).why("g").remedies[0]
    new = {"binpack.weight": 10, "binpack.resources": f"example.com/fpga,{GPU}", f"binpack.resources.{GPU}": 10}
    assert packing.document()["change"]["config"][0]["setOptions"] == {"binpack": {"arguments": own | new}}


def test_a_job_that_its_queue_holds_too_needs_no_new_nodes():
    limited = queue("default", capability={GPU: 9})
    engine = loaded(*TWO_NODES, limited, *gang(1, 1, 8, schedulerName="volcano"), config=conf())
    pair = engine.why("g").remedies[0]
    assert pair.steps[1].kind == "change-config"
    pair.apply(engine)
    engine.run()
    assert len(engine.bindings) == 3


def test_a_placement_that_packing_has_found_is_not_left_in_doubt():
    engine = after_run(node("a", 9), node("b", 10), *gang(3, 3, 3, 5, 5))
    assert engine.why()[0].summary.endswith(MAY_FIT)
    assert engine.why("g").summary.endswith("It would fit if the scheduler packed pods.")
