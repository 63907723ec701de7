"""The cause of a job's time in line: which of its pods must fit, and what holds it if they do."""

import pytest

from gangsched import make_queue, replay_trace
from gangsched_framework.api import unschedulable
from tests import claim_manifests as claims
from tests import kueue_manifests as kueue
from tests.call_counts import calls_of
from tests.scheduler.engine.volcano import racks
from tests.scheduler.replay.traces import add, composite, delete, group, node, pod, write
from tests.scheduler.why.manifests import conf, queue

END = 100
RACK = {"schedulingConstraints": {"topology": [{"key": "rack"}]}}
PORT = [{"containerPort": 80, "hostPort": 80}]


@pytest.fixture
def replayed(tmp_path):
    """Replays 100 s of a trace. A manifest without a time is added at 0."""

    def replay(*items, **options):
        events = [item if "t" in item else add(0, item) for item in items]
        trace = write(
            tmp_path / "t.jsonl", [*sorted(events, key=lambda event: event["t"]), add(END, node("last", "0"))]
        )
        return replay_trace(trace, **{"retry": "on-release"} | options, until=END, causes=True, quiet=True)

    return replay


@pytest.fixture
def causes(replayed):
    def job_seconds(*items, **options):
        split = replayed(*items, **options).summary["causes"]
        return {cause: share["job_seconds"] for cause, share in split.items() if share["job_seconds"]}

    return job_seconds


def changed(manifest, labels=None, annotations=None, ports=None, **spec):
    metadata = manifest["metadata"]
    metadata["labels"], metadata["annotations"] = labels or {}, metadata.get("annotations", {}) | (annotations or {})
    manifest["spec"] = manifest.get("spec", {}) | spec
    if ports:
        manifest["spec"]["containers"][0]["ports"] = ports
    return manifest


def in_rack(name, rack, cpu="4"):
    return changed(node(name, cpu), {"rack": rack})


def in_queue(manifest, name="q"):
    return changed(manifest, annotations={"scheduling.volcano.sh/queue-name": name})


def gang(minimum, *cpus, name="g", parent="", **spec):
    pods = (pod(f"{name}-{at}", str(cpu), name) for at, cpu in enumerate(cpus))
    return [changed(group(name, minimum, parent), **spec), *pods]


# --- jobs that no scheduler tries -------------------------------------------------------------------------------------

GATED = {"schedulingGates": [{"name": "wait"}]}
NOT_TRIED = {
    "a gate": ([pod("p", **GATED)], "other"),
    "one gate in a gang": ([*gang(2, 1), pod("p", "1", "g", **GATED)], "other"),
    "too few pods": (gang(2, 1), "other"),
    "too few pods that are too large": (gang(2, 9), "capacity"),
    "an unknown scheduler": ([pod("p", schedulerName="mine")], "other"),
    "a missing parent": (gang(1, 1, parent="absent"), "other"),
    "too few groups": ([composite("top", 2), *gang(1, 1, parent="top")], "other"),
    "a group with too few pods": (
        [composite("top", 2), *gang(1, 1, parent="top"), *gang(2, 1, name="h", parent="top")],
        "other",
    ),
}


@pytest.mark.parametrize("objects, cause", NOT_TRIED.values(), ids=NOT_TRIED)
def test_a_job_that_is_incomplete_or_gated_is_other_while_its_pods_fit(causes, objects, cause):
    assert causes(node("n"), *objects) == {cause: END}


def test_a_gang_whose_pod_is_deleted_is_incomplete_from_then_on(causes):
    assert causes(node("n"), *gang(2, 1, 9), delete(30, "Pod", "g-1")) == {"capacity": 30, "other": 70}


# --- jobs that fit, and that the scheduler does not place -------------------------------------------------------------


def misplaced(group_spec=None, **of_first_pod):
    """The small pod takes the larger node, which the other pod needs."""
    own, first, second = gang(2, 2, 4, **group_spec or {})
    return [in_rack("large", "r", "5"), in_rack("small", "r", "2"), own, changed(first, **of_first_pod), second]


@pytest.mark.parametrize(
    "group_spec, options, cause",
    [
        ({}, {}, "fragmentation"),
        (RACK, {}, "topology"),
        ({}, dict(retry="backoff"), "fragmentation"),
    ],
)
def test_pods_that_take_each_others_nodes(causes, group_spec, options, cause):
    assert causes(*misplaced(group_spec), **options) == {cause: END}


def test_unrelated_changes_do_not_bring_the_timer_back(causes):
    others = (add(time, node(f"tiny-{time}", "0")) for time in range(3, END, 3))
    assert causes(*misplaced(), *others, retry="backoff") == {"fragmentation": END}


def test_unlike_pods_that_start_at_their_next_attempt_have_waited_for_the_timer(causes):
    """The backoff of 16 pods grows to 40 s, which is beyond podMaxBackoffSeconds."""
    found = causes(node("n", "17"), pod("old", duration="38s"), *gang(16, 2, *[1] * 15), retry="backoff")
    assert found.keys() == {"capacity", "order"}
    assert found["order"] > 20


@pytest.mark.parametrize("policy", ["easy", "proportion"])
def test_a_lone_job_is_held_by_no_reservation_or_share(causes, policy):
    """Packing puts the first pod on the only node that the second one may use."""
    own, first, second = gang(2, 2, 3)
    nodes = in_rack("a", "a", "3"), in_rack("b", "b", "4")
    found = causes(*nodes, own, first, changed(second, nodeSelector={"rack": "a"}), policy=policy)
    assert found == {"fragmentation": END}


def test_beside_a_second_waiting_job_backfill_may_be_what_holds_it(causes):
    own, first, second = gang(2, 2, 3)
    objects = in_rack("a", "a", "3"), in_rack("b", "b", "4"), own, first, changed(second, nodeSelector={"rack": "a"})
    assert causes(*objects, pod("large", "9"), policy="easy") == {"order": END, "capacity": END}


@pytest.mark.parametrize("plugin", ["proportion", "capacity"])
def test_a_job_blocks_itself_once_its_queue_has_room(causes, plugin):
    """For 30 s, a pod on a third node holds too much of the queue's capability."""
    large, small, own, *pods = misplaced()
    old = in_queue(pod("old", duration="30s", nodeName="third"))
    objects = large, small, node("third", "1"), queue("q", capability={"cpu": 6}), old, in_queue(own), *pods
    found = causes(*objects, policy="volcano", config=conf(second=f"predicates nodeorder {plugin}"))
    assert found == {"queue": 30, "fragmentation": 70}


def test_a_group_without_a_queue_is_held_by_that_of_its_first_pod(causes):
    large, small, own, first, second = misplaced()
    objects = large, small, queue("q", capability={"cpu": 5}), own, in_queue(first), second
    assert causes(*objects, policy="volcano", config=conf(second="predicates nodeorder capacity")) == {"queue": END}


def test_a_tree_whose_groups_take_each_others_nodes_has_all_that_it_needs(causes):
    tree = [composite("top", 2), *gang(1, 2, parent="top"), *gang(1, 4, name="h", parent="top")]
    assert causes(node("large", "5"), node("small", "2"), *tree) == {"fragmentation": END}


NOBODY = {"topologyKey": "rack", "labelSelector": {"matchLabels": {"app": "absent"}}}
APART = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [NOBODY]}}
SPREAD = [NOBODY | {"maxSkew": 1, "whenUnsatisfiable": "DoNotSchedule"}]
VOLUME = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]
FILTERED = {"order": 1, "other": 99}


@pytest.mark.parametrize(
    "of_pod, plugins, expected",
    [
        ({}, "predicates nodeorder proportion", {"order": 1.75, "fragmentation": 98.25}),
        ({}, "predicates nodeorder", {"order": 1.75, "fragmentation": 98.25}),
        (dict(affinity=APART), "predicates nodeorder", FILTERED),
        (dict(topologySpreadConstraints=SPREAD), "predicates nodeorder", FILTERED),
        (dict(ports=PORT), "predicates nodeorder", FILTERED),
        (dict(volumes=VOLUME), "predicates nodeorder", FILTERED),
    ],
)
def test_a_job_that_a_session_passes_over(causes, of_pod, plugins, expected):
    """Sessions run at whole seconds. One is due at 1 s, and another after a node joins at 50.25 s."""
    volume = claims.pv("disk", claimRef={"namespace": "default", "name": "data"})
    claim = claims.manifest("v1", "PersistentVolumeClaim", "data", spec={"volumeName": "disk"})
    claim["metadata"]["annotations"] = {"pv.kubernetes.io/bind-completed": "yes"}
    objects = [*([volume, claim] if "volumes" in of_pod else []), *misplaced(**of_pod)]
    found = causes(*objects, add(50.25, node("tiny", "0")), policy="volcano", config=conf(second=plugins))
    assert found == expected


def test_a_plugin_that_refuses_the_whole_group_is_other(causes):
    class NoGroups:
        def placement_feasible(self, state, group, progress):
            return unschedulable("no group may start") if progress.scheduled == 2 else None

    assert causes(node("n"), *gang(2, 1, 2), plugins=[NoGroups]) == {"other": END}


def test_a_filter_that_refuses_one_member_is_other(causes):
    class RefusesOne:
        def filter(self, state, pod, node):
            return unschedulable("not this one") if pod.name == "g-1" else None

    assert causes(node("n"), *gang(3, 1, 1, 1), plugins=[RefusesOne]) == {"other": END}


def test_a_host_port_that_is_taken_is_other_for_each_job(causes):
    assert causes(node("n"), *(changed(pod(name), ports=PORT) for name in "abc")) == {"other": 2 * END}


def test_a_pod_that_waits_beside_a_nominated_one_is_held_by_the_order(causes):
    """The victim has 30 s to leave, and the free CPU is kept for the pod that evicted it."""
    objects = [node("n"), pod("victim", "3"), add(10, pod("urgent", "4", duration="60s", priority=9))]
    found = causes(*objects, add(20, pod("small", "1")), grace=30, evicted="lost")
    assert found == {"capacity": 30 + 60, "order": 20}


def test_a_job_that_came_before_a_nomination_is_held_by_the_order_too():
    """Two victims have 30 s to leave. One ends after 10 s, and its GPUs are kept for the job that evicted it."""
    jobs = [
        dict(submit=0, duration=20, gpus=4, priority=0),
        dict(submit=0, duration=500, gpus=4, priority=0),
        dict(submit=5, duration=1, gpus=2, priority=0),
        dict(submit=10, duration=60, gpus=8, priority=9),
    ]
    options = dict(policy="fifo", plugins=["Priority", "DefaultPreemption"], grace=30)
    split = replay_trace(jobs, "1x8gpu", causes=True, quiet=True, **options).summary["causes"]
    assert split["order"]["job_seconds"] == 20
    assert split["fragmentation"]["job_seconds"] == 0


def test_a_limit_holds_a_job_even_if_the_job_outranks_one_of_its_queue():
    """Evicting the job of 1 GPU would not bring the last job within the capability."""
    jobs = [
        dict(submit=0, duration=100, gpus=3, priority=9, queue="a"),
        dict(submit=0, duration=100, gpus=1, priority=0, queue="a"),
        dict(submit=10, duration=1, gpus=2, priority=9, queue="a"),
    ]
    limited = make_queue("a").capability(gpu=4).obj()
    options = dict(policy="proportion", plugins=["Priority", "DefaultPreemption"], queues=[limited])
    split = replay_trace(jobs, "1x8gpu", causes=True, quiet=True, **options).summary["causes"]
    assert {cause: share["job_seconds"] for cause, share in split.items() if share["job_seconds"]} == {"queue": 90}


@pytest.mark.parametrize("full_engine", [False, True])
def test_pods_that_need_a_node_each_are_fragmented_on_one(full_engine):
    jobs = [dict(submit=0, duration=100, gpus=8, nodes=1), dict(submit=0, duration=1, gpus=2, nodes=2)]
    split = replay_trace(jobs, "2x8gpu", policy="fifo", causes=True, full_engine=full_engine).summary["causes"]
    assert split["fragmentation"] == dict(job_seconds=100, idle_gpu_seconds=200, after_eviction_seconds=0)


@pytest.mark.parametrize("policy", ["kube", "volcano"])
def test_the_port_that_keeps_a_jobs_pods_apart_is_no_other_filter(policy):
    """The second job fits once the first has ended, and then waits for its next attempt."""
    jobs = [dict(submit=0, duration=2.5, gpus=8, nodes=1), dict(submit=1, duration=1, gpus=2, nodes=2)]
    split = replay_trace(jobs, "2x8gpu", causes=True, policy=policy).summary["causes"]
    assert {name for name, share in split.items() if share["job_seconds"]} == {"fragmentation", "order"}


# --- queues -----------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("policy", ["drf", "proportion", "volcano"])
@pytest.mark.parametrize("queues", [[], [queue("q") | {"status": {"state": "Closed"}}]], ids=["missing", "closed"])
def test_a_queue_that_takes_no_job(causes, queues, policy):
    assert causes(node("n"), *queues, in_queue(pod("p")), policy=policy) == {"queue": END}


@pytest.mark.parametrize("gpus", [0, 4], ids=["without GPUs", "all free GPUs"])
def test_a_queue_holds_a_job_only_while_it_is_at_its_limit(causes, gpus):
    """The job's port is taken all the time. From 6 s to 20 s, another job has the last CPU of its queue."""
    holder, waits = (in_queue(changed(pod(name), ports=PORT)) for name in ("holder", "waits"))
    waits["spec"]["containers"][0]["resources"]["limits"] = {kueue.GPU: gpus}
    cluster = [node("n", **{kueue.GPU: str(gpus)}), queue("q", capability={"cpu": 2})]
    found = causes(*cluster, holder, waits, add(6, in_queue(pod("passes", duration="14s"))), policy="proportion")
    assert found == {"other": 86, "queue": 14}


@pytest.mark.parametrize("job", [in_queue(pod("p")), racks.vcjob(1, queue="q")], ids=["a pod", "a Volcano Job"])
@pytest.mark.parametrize("arrival, expected", [(10, {"queue": 90}), (9.5, {"order": 0.5, "queue": 90})])
def test_under_volcano_a_job_waits_for_its_first_session_and_then_for_its_queue(causes, job, arrival, expected):
    assert causes(node("n"), add(arrival, job), policy="volcano") == expected


def test_a_job_is_not_refused_for_an_earlier_one_of_its_name(causes):
    first = [in_queue(pod("p")), delete(5, "Pod", "p")]
    assert causes(node("n"), *first, add(9.5, in_queue(pod("p"))), policy="volcano") == {"order": 0.5, "queue": 95}


def test_each_scheduler_has_its_own_holds(causes):
    """Volcano runs, but these pods name kube-scheduler."""
    assert causes(*misplaced(), config=conf(), policy=None) == {"fragmentation": END}


# --- Kueue ------------------------------------------------------------------------------------------------------------

CLUSTER = [kueue.flavor(), kueue.node()]


def test_a_job_without_a_local_queue_waits_for_its_queue(causes):
    assert causes(*CLUSTER, *kueue.queue("lab", 8), kueue.job("lost", "absent"), policy="kueue") == {"queue": END}


def test_block_admission_holds_a_job_that_has_quota(causes):
    ready = kueue.configuration(waitForPodsReady={"timeout": "1h", "blockAdmission": True})
    jobs = [
        kueue.job("unready", "lab", 1, 65),
        add(10, kueue.job("small", "lab")),
        add(10, kueue.job("large", "lab", 1, 9)),
    ]
    found = causes(ready, *CLUSTER, *kueue.queue("lab", 70), *jobs, policy="kueue")
    assert found == {"capacity": END, "order": 90, "queue": 90}


def test_a_strict_queue_holds_a_job_although_others_of_its_cohort_are_not_strict(causes):
    strict = kueue.queue("lab", 8, queueingStrategy="StrictFIFO", cohortName="all")
    jobs = [kueue.job("head", "lab", 1, 9), add(10, kueue.job("next", "lab"))]
    found = causes(*CLUSTER, *strict, *kueue.queue("web", 0, cohortName="all"), *jobs, policy="kueue")
    assert found == {"queue": END, "order": 90}


HALL = [kueue.topology(), kueue.placing_flavor(), kueue.host("b-r1-1"), kueue.host("b-r2-2")]


@pytest.mark.parametrize(
    "asked, quota, cause",
    [
        (dict(required_topology=kueue.RACK), 4, "topology"),
        (dict(preferred_topology=kueue.RACK), 4, "queue"),
        (dict(slice_required_topology=kueue.RACK, slice_size=1), 4, "queue"),
        (dict(slice_required_topology=kueue.RACK, slice_size=2), 8, "topology"),
    ],
)
def test_only_a_required_domain_comes_before_the_quota(causes, asked, quota, cause):
    pair = kueue.asking(kueue.job("pair", "lab", 2, 4), **asked)
    assert causes(*HALL, *kueue.queue("lab", quota), pair, policy="kueue") == {cause: 2 * END}


@pytest.mark.parametrize("cluster, cause", [(HALL, "capacity"), ([kueue.flavor(), *HALL[2:]], "queue")])
def test_only_in_a_topology_must_the_pods_of_a_workload_fit_together(causes, cluster, cause):
    assert causes(*cluster, *kueue.queue("lab", 4), kueue.job("three", "lab", 3, 4), policy="kueue") == {cause: 3 * END}


@pytest.mark.parametrize(
    "job, cause",
    [(kueue.job("lost", "absent"), "queue"), (changed(kueue.job("unlabelled", "", suspend=True)), "other")],
)
def test_a_job_that_no_cluster_queue_takes_is_not_placed_in_a_topology(causes, job, cause):
    assert causes(*HALL, *kueue.queue("lab", 4), job, policy="kueue") == {cause: END}


# --- the pods that a job lacks ----------------------------------------------------------------------------------------

TWO_NODES = [node("m"), node("n")]
"""A pod of 5 to 8 CPUs is fragmented on them, and a larger one lacks capacity."""


def of_role(role, name, cpu):
    return changed(pod(name, str(cpu), "g"), annotations={"volcano.sh/task-spec": role})


@pytest.mark.parametrize(
    "objects, cause",
    [(gang(1, 9, 5), "fragmentation"), (gang(2, 9, 5, 3), "fragmentation"), (gang(2, 9, 5, 4), "capacity")],
)
def test_a_gang_lacks_only_its_smallest_pods(causes, objects, cause):
    assert causes(*TWO_NODES, *objects) == {cause: END}


@pytest.mark.parametrize(
    "minimum, of_roles, cause",
    [
        (1, {"large": 1}, "capacity"),
        (1, {"medium": 1}, "fragmentation"),
        (2, {"medium": 1}, "fragmentation"),
        (2, {"medium": 2}, "capacity"),
        (4, {"medium": 1}, "capacity"),
    ],
)
def test_a_gang_lacks_the_minimum_of_each_role_first(causes, minimum, of_roles, cause):
    own = claims.manifest("scheduling.volcano.sh/v1beta1", "PodGroup", "g")
    own["spec"] = {"minMember": minimum, "minTaskMember": of_roles}
    sizes = [("large", 9), ("medium", 5), ("medium", 6), ("small", 2), ("small", 2)]
    pods = [of_role(role, f"p{at}", cpu) for at, (role, cpu) in enumerate(sizes)]
    for each in pods:
        del each["spec"]["schedulingGroup"]
        each["metadata"]["annotations"]["scheduling.k8s.io/group-name"] = "g"
    found = causes(*TWO_NODES, own, *pods, policy="volcano", config=conf("allocate", "predicates"))
    assert found == {cause: END}


@pytest.mark.parametrize(
    ("policy", "models", "cause"),
    [("volcano", [9], "capacity"), ("volcano", [9, 5], "fragmentation"), ("kube", [9], "other")],
)
def test_only_under_volcano_spare_pods_do_not_stand_in_for_a_needed_subgroup(causes, policy, models, cause):
    own = claims.manifest("scheduling.volcano.sh/v1beta1", "PodGroup", "g")
    own["spec"], pods = {"minMember": 2, "subGroupPolicy": []}, []
    for role, sizes in {"front": [1, 1, 1], "model": models}.items():
        selection = {"labelSelector": {"matchLabels": {"role": role}}, "matchLabelKeys": ["replica"]}
        own["spec"]["subGroupPolicy"].append({"name": role, "subGroupSize": 1, "minSubGroups": 1, **selection})
        for at, cpu in enumerate(sizes):
            labels = {"role": role, "replica": str(at)}
            pods.append(changed(pod(f"{role}-{at}", str(cpu)), labels, {"scheduling.k8s.io/group-name": "g"}))
    if policy == "kube":  # it would start the gang with its spare pods
        pods = [each | {"spec": each["spec"] | GATED} for each in pods]
    assert causes(*TWO_NODES, own, *pods, policy=policy) == {cause: END}


@pytest.mark.parametrize("needs, cause", [("a=1,b=1", "fragmentation"), ("a=1,c=1", "capacity")])
def test_a_role_that_runs_is_not_lacking(causes, needs, cause):
    pods = [of_role("a", "runs", 1), of_role("a", "spare", 5), of_role("b", "b", 6), of_role("c", "c", 9)]
    assert causes(*TWO_NODES, group("g", None, **{"gangsched.dev/needs": needs}), *pods) == {cause: END}


@pytest.mark.parametrize(
    "replacements, cause", [([9, 5, 5], "fragmentation"), ([9], "capacity")], ids=["the smallest", "the only one"]
)
def test_a_gang_that_has_started_lacks_only_the_pods_that_it_lost(causes, replacements, cause):
    later = [add(40, pod(f"new-{at}", str(cpu), "g")) for at, cpu in enumerate(replacements)]
    assert causes(*TWO_NODES, *gang(2, 1, 1), delete(40, "Pod", "g-1"), *later) == {cause: 60}


@pytest.mark.parametrize(
    "children, cause",
    [
        ([(2, 5, 5), (1, 5)], "fragmentation"),
        ([(2, 5, 1), (1, 9)], "fragmentation"),
        ([(2, 5), (2, 5, 5)], "capacity"),
    ],
    ids=["fewer pods", "a smaller request, though more pods", "a complete group"],
)
def test_a_tree_lacks_only_as_many_of_its_easiest_groups_as_it_needs(causes, children, cause):
    groups = [
        each for name, child in zip("gh", children, strict=True) for each in gang(*child, name=name, parent="top")
    ]
    assert causes(*TWO_NODES, composite("top", 1), *groups) == {cause: END}


def test_a_tree_lacks_its_next_group_once_the_smallest_is_deleted(causes):
    groups = [*gang(1, 5, name="g", parent="top"), *gang(1, 9, name="h", parent="top")]
    gone = [delete(40, "Pod", "g-0"), delete(40, "PodGroup", "g")]
    assert causes(*TWO_NODES, composite("top", 1), *groups, *gone) == {"fragmentation": 40, "capacity": 60}


@pytest.mark.parametrize("size", [1, 2])
def test_a_gated_group_is_the_last_choice_of_a_tree(causes, size):
    *small, member = gang(size, *[1] * size, name="g", parent="top")
    groups = [*small, changed(member, schedulingGates=[{"name": "wait"}]), *gang(1, 9, name="h", parent="top")]
    assert causes(*TWO_NODES, composite("top", 1), *groups) == {"capacity": END}


def test_a_tree_that_falls_below_its_minimum_lacks_its_smallest_waiting_group(causes):
    groups = [each for name, cpu in dict(f=9, g=1, h=1).items() for each in gang(1, cpu, name=name, parent="top")]
    lost = [delete(40, "Pod", "h-0"), add(40, pod("h-1", "5", "h"))]
    assert causes(*TWO_NODES, composite("top", 2), *groups, *lost) == {"fragmentation": 60}


@pytest.mark.parametrize(
    "cpus, cause",
    [((1, 5), "capacity"), ((4, 3), "fragmentation"), ((3, 3), "other")],
    ids=["too little on its own nodes", "each needs the same node", "they fit"],
)
def test_each_pod_has_only_the_nodes_that_it_may_use(causes, cpus, cause):
    """The gang has a third pod to come. Its second pod needs rack a."""
    own, anywhere, selective = gang(3, *cpus)
    nodes = [in_rack("a", "a"), in_rack("b", "b", "3"), in_rack("c", "c", "3")]
    assert causes(*nodes, own, anywhere, changed(selective, nodeSelector={"rack": "a"})) == {cause: END}


@pytest.mark.parametrize("cpus, cause", [((3, 2, 2), "other"), ((3, 3, 2), "fragmentation")])
def test_pods_of_several_sizes_must_fit_together(causes, cpus, cause):
    """The gang has a further pod to come. It arrives after a pod that took a whole node has left."""
    late = [add(40, each) for each in gang(4, *cpus)]
    assert causes(*TWO_NODES, pod("before", "4", duration="10s"), *late) == {cause: 60}


def test_the_outer_tree_lacks_the_inner_one_that_has_started(causes):
    inner = [composite(name, 1, "top") for name in ("idle", "busy")]
    groups = [*gang(1, 9, name="f", parent="idle"), *gang(1, 1, parent="busy")]
    lost = [delete(40, "Pod", "g-0"), add(40, pod("g-1", "5", "g"))]
    assert causes(*TWO_NODES, composite("top", 1), *inner, *groups, *lost) == {"fragmentation": 60}


# --- domains ----------------------------------------------------------------------------------------------------------


def test_a_topology_constraint_that_no_plugin_enforces_is_no_domain(causes):
    off = {"placementGenerate": {"disabled": [{"name": "*"}]}}
    head = {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration"}
    objects = [in_rack("a", "r1"), in_rack("b", "r2"), *gang(3, 3, 3, **RACK)]
    assert causes(*objects) == {"topology": END}
    assert causes(*objects, config=head | {"profiles": [{"plugins": off}]}) == {"other": END}


@pytest.mark.parametrize("cpu, cause", [("4", "topology"), ("3", "other")])
def test_a_gang_that_runs_in_a_rack_needs_room_in_that_rack(causes, cpu, cause):
    nodes = [in_rack("a", "r1"), add(10, in_rack("b", "r2"))]
    lost = [delete(40, "Pod", "g-1"), add(40, pod("g-2", cpu, "g", **GATED))]
    assert causes(*nodes, *gang(2, 1, 1, **RACK), *lost) == {cause: 60}


@pytest.mark.parametrize("first, later, seconds_apart", [("r2", "r1", 30), ("r1", "r2", 70)])
def test_a_node_counts_for_the_rack_that_its_label_named_at_the_time(causes, first, later, seconds_apart):
    nodes = [in_rack("a", "r1"), in_rack("b", first), {"t": 30, "update": in_rack("b", later)}]
    short_of_a_pod = gang(3, 3, 3, **RACK)
    assert causes(*nodes, *short_of_a_pod) == {"topology": seconds_apart, "other": END - seconds_apart}


def test_a_group_needs_its_rack_beside_one_that_needs_none(causes):
    groups = [*gang(2, 3, 3, parent="top", **RACK), *gang(1, 1, name="h", parent="top")]
    assert causes(in_rack("a", "r1"), in_rack("b", "r2"), composite("top", 2), *groups) == {"topology": END}


@pytest.mark.parametrize(
    "top, sizes, cause", [({}, (3, 3), "other"), (RACK, (3, 3), "topology"), ({}, (4, 1), "other")]
)
def test_the_groups_of_a_tree_have_a_rack_each_unless_their_parent_asks_for_one(causes, top, sizes, cause):
    """The tree has a third group to come."""
    groups = [
        each for name, cpu in zip("gh", sizes, strict=True) for each in gang(1, cpu, name=name, parent="top", **RACK)
    ]
    assert causes(in_rack("a", "r1"), in_rack("b", "r2"), composite("top", 3, **top), *groups) == {cause: END}


@pytest.mark.parametrize(
    "size, topology, cause",
    [
        (2, {"highestTierAllowed": 1}, "other"),
        (3, {"highestTierAllowed": 1}, "topology"),
        (3, {"highestTierName": "rack"}, "topology"),
        (3, {"highestTierAllowed": 2}, "other"),
        (5, {"highestTierName": "spine"}, "topology"),
        (3, {"mode": "soft", "highestTierAllowed": 1}, "other"),
        (3, {"mode": "hard"}, "other"),
    ],
)
def test_under_volcano_a_domain_is_a_hypernode_up_to_the_tier_that_the_job_allows(causes, size, topology, cause):
    """Three racks of two nodes, of which two share a spine. A gate keeps the job from starting."""
    job = racks.vcjob(size, topology)
    job["spec"]["tasks"][0]["template"] = {"spec": racks.POD | GATED}
    config = conf("allocate", "predicates network-topology-aware")
    assert causes(*racks.racks(a=2, b=2, c=2), job, policy="volcano", config=config) == {cause: END}


# --- idle GPUs, and the causes over time ------------------------------------------------------------------------------


def wanting(gpus, name, **spec):
    manifest = pod(name, **GATED, **spec)
    manifest["spec"]["containers"][0]["resources"]["limits"] = {kueue.GPU: gpus}
    return manifest


def test_a_job_that_may_use_any_node_is_blamed_for_no_more_gpus_than_it_wants(replayed):
    """Of 8 free GPUs, one job wants 1 in rack a, and another wants 4 anywhere."""
    nodes = [changed(node(name, **{kueue.GPU: gpus}), {"rack": name}) for name, gpus in dict(a="5", b="3").items()]
    run = replayed(*nodes, wanting(1, "selective", nodeSelector={"rack": "a"}), wanting(4, "anywhere"))
    assert run.summary["causes"]["other"]["idle_gpu_seconds"] == 5 * END


def test_the_pods_of_a_workload_in_a_topology_each_want_their_own_gpus(replayed):
    pair = kueue.asking(kueue.job("pair", "lab", 2, 3), required_topology=kueue.RACK)
    split = replayed(*HALL, *kueue.queue("lab", 8), pair, policy="kueue").summary["causes"]
    assert split["topology"]["idle_gpu_seconds"] == 6 * END
    assert list(split) == ["capacity", "fragmentation", "topology", "queue", "order", "other"]


def test_the_causes_over_time_are_whole_seconds_from_the_first_wait_to_the_last(replayed):
    first = [add(10.5, wanting(2, "a")), delete(12, "Pod", "a")]
    second = [add(13, wanting(9, "b")), delete(14.3333, "Pod", "b")]
    run = replayed(node("n", **{kueue.GPU: "4"}), *first, *second)
    assert str([tuple(row.values()) for row in run.causes]) == str(
        [
            (10, 11, "other", 0.5, 1.0),
            (11, 12, "other", 1.0, 2.0),
            (13, 14, "capacity", 1.0, 4.0),
            (14, 15, "capacity", 0.333, 1.333),
        ]
    )


# --- the causes of one job --------------------------------------------------------------------------------------------


def test_the_wait_of_a_job_has_only_its_own_causes(replayed):
    again = [pod("p", "9"), delete(10, "Pod", "p"), add(20, pod("p", "5")), add(50, node("third"))]
    tree = [
        composite("top", 1),
        *gang(1, 9, parent="top"),
        composite("second", 1),
        *gang(1, 5, name="h", parent="second"),
    ]
    found = replayed(*TWO_NODES, *again, *tree).figures.causes

    def of_wait(*job):
        return [(row["cause"], row["seconds"], row["share"]) for row in found.of_wait(*job)]

    assert of_wait("pod/default/p", 0) == [("capacity", 10, 1)]
    assert of_wait("pod/default/p", 20) == [("fragmentation", 80, 1)]
    assert of_wait("compositepodgroup/default/top", 0) == [("capacity", 50, 0.5), ("fragmentation", 50, 0.5)]
    spans = [(0, 5 * 10**9), (45 * 10**9, 70 * 10**9)]
    assert found.during("compositepodgroup/default/top", spans) == [("fragmentation", 20 * 10**9), ("capacity", 10**10)]


class AfterPrepare:
    """Keeps the pods named train out of the queue while the pod prepare runs."""

    def __init__(self, args, handle):
        self.handle = handle

    def pre_enqueue(self, pod):
        running = [each.name for node in self.handle.snapshot.all_nodes for each in node.pods.values()]
        return unschedulable("prepare still runs") if pod.name.startswith("train") and "prepare" in running else None


@pytest.mark.parametrize("policy", ["drf", "kube"])
@pytest.mark.parametrize(
    "train", [[pod("train")], [group("g", 2), pod("train-0", in_group="g"), pod("train-1", in_group="g")]]
)
def test_the_time_at_a_users_gate_is_other(causes, policy, train):
    events = [node("n", "8"), pod("prepare", duration="60s"), *(add(10, each) for each in train)]
    assert causes(*events, policy=policy, retry=None, plugins=[AfterPrepare]) == {"other": 50}


def test_a_job_gets_its_next_cause_when_its_gate_opens(causes):
    running = [node("n", "8"), pod("prepare", duration="60s"), pod("long", "4")]
    events = [*running, add(10, pod("wide", "8")), add(20, pod("train"))]
    found = causes(*events, policy="strict-fifo", plugins=[AfterPrepare])
    assert found == {"capacity": 90, "other": 40, "order": 40}


def test_the_causes_of_gated_jobs_cost_no_more_at_each_instant(tmp_path):
    def extra_calls(count):
        claim = {"resourceClaims": [{"name": "device", "resourceClaimName": "missing"}]}
        gated = [pod(f"gated-{at}") for at in range(count)]
        events = [add(1, each | {"spec": each["spec"] | claim}) for each in gated]
        events += [add(2 + at / 10, pod(f"brief-{at}", duration="0.05s")) for at in range(count)]
        trace = write(tmp_path / "t.jsonl", [add(0, node("n", "8")), *events])
        with_causes = calls_of(lambda: replay_trace(trace, causes=True, quiet=True))
        return with_causes - calls_of(lambda: replay_trace(trace, quiet=True))

    extra_calls(5)  # this loads the modules
    assert extra_calls(150) < 4 * extra_calls(50)
