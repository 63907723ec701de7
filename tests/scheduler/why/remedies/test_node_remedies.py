"""Remedies that add or uncordon nodes, widen a job's network topology, or raise a pool's maximum."""

import pytest

from tests import pool_manifests
from tests.scheduler.engine.volcano import racks
from tests.scheduler.why.manifests import GPU, VOLCANO, dumped, job, loaded, node, obj, owned_by, pod, spread, template
from tests.scheduler.why.offers import add, offer, patches, remedy, texts
from tests.scheduler.why.situations import HOST, apart, running_on, waiting

ZONE = "topology.kubernetes.io/zone"
OF_APP = {"labels": {"app": "x"}}
CORDON = {"key": "node.kubernetes.io/unschedulable", "effect": "NoSchedule"}
SIZE = "(8 GPUs, 32 CPUs)"


def full(name, gpus=8, labels=None, **spec):
    return node(name, gpus, labels, **spec), pod(f"on-{name}", gpus, nodeName=name)


def test_new_nodes_copy_the_labels_and_the_lasting_taints_of_their_model():
    team, broken = ({"key": key, "effect": "NoSchedule"} for key in ("team", "node.kubernetes.io/not-ready"))
    model = node("n", labels={"pool": "x"}, taints=[team, broken, CORDON], unschedulable=True)
    mine = job("j", 2, template(tolerations=[{"key": "team", "operator": "Exists"}]))
    found = remedy("add-nodes", model, node("n-new-1", 0, taints=[{"key": "other", "effect": "NoSchedule"}]), mine)
    assert found.text == f"add 2 nodes like n {SIZE} without the taint node.kubernetes.io/not-ready"
    status = {"allocatable": {GPU: "8", "cpu": "32", "pods": "20"}}
    assert found.document()["change"]["add"] == [
        obj("v1", "Node", name, {"labels": {HOST: name, "pool": "x"}}, spec={"taints": [team]}, status=status)
        for name in ("n-new-2", "n-new-3")
    ]


def test_the_name_of_a_new_node_is_short_enough_for_a_label():
    (new,) = remedy("add-nodes", *full(f"{'a' * 49}-{'b' * 13}"), pod("j")).change.add
    (other,) = remedy("add-nodes", *full("a" * 63), pod("j")).change.add
    assert (new.name, other.name) == (f"{'a' * 49}-new-1", f"{'a' * 50}-new-1")


def test_a_larger_node_holds_the_largest_pod_of_each_resource_beside_the_daemon_sets():
    agent = pod("agent", 0, 2, owned_by("apps/v1", "DaemonSet", "agent"), nodeName="n")
    policy = {"schedulingPolicy": {"gang": {"minCount": 2}}}
    group, joins = obj("scheduling.k8s.io/v1beta1", "PodGroup", "j", spec=policy), {"podGroupName": "j"}
    pods = pod("a", 16, 48, schedulingGroup=joins), pod("b", 12, 1, schedulingGroup=joins)
    assert texts(node("n"), agent, group, *pods) == ["add 2 nodes like n but with 16 GPUs, 50 CPUs"]


@pytest.mark.parametrize(
    ("nodes", "model"),
    [
        ([*full("a", 4), *full("b", 8)], f"1 node like b {SIZE}"),
        (
            [*full("a", 4), *full("b", 8, taints=[{"key": "team", "effect": "NoSchedule"}])],
            "2 nodes like a (4 GPUs, 32 CPUs)",
        ),
        ([node("a", 2), node("b", unschedulable=True)], f"1 node like b {SIZE}"),
    ],
    ids=["the most pods", "only one that it may use", "a cordoned one"],
)
def test_the_node_that_would_hold_the_most_pods_is_copied(nodes, model):
    assert offer("add-nodes", *nodes, job("j", 2, template(4))) == [f"add {model}"]


@pytest.mark.parametrize(
    ("key", "size", "where"),
    [
        (ZONE, 2, f"1 node like a {SIZE} in a new {ZONE} domain"),
        (ZONE, 3, f"2 nodes like a {SIZE} in a new {ZONE} domain each"),
        (HOST, 3, f"2 nodes like a {SIZE}"),
    ],
)
def test_pods_that_keep_apart_get_a_domain_each(key, size, where):
    affinity = apart(key)
    affinity["podAntiAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"] += [
        {"labelSelector": {"matchLabels": {"app": "x"}}, "topologyKey": label} for label in (HOST, "absent")
    ]
    mine = job("j", size, template(1, meta=OF_APP, affinity=affinity))
    assert offer("add-nodes", node("a", labels={ZONE: "a"}), mine) == [f"add {where}"]


@pytest.mark.parametrize(("size", "zones"), [(2, ["b"]), (3, ["b", "c"])])
def test_pods_that_spread_get_nodes_in_the_fullest_zones(size, zones):
    rules = [spread("rack", "ScheduleAnyway"), spread(HOST) | {"maxSkew": 9}, spread(ZONE)]
    nodes = node("a", labels={ZONE: "a"}), *full("b", labels={ZONE: "b"}), *full("c", labels={ZONE: "c"})
    found = remedy("add-nodes", *nodes, job("j", size, template(1, meta=OF_APP, topologySpreadConstraints=rules)))
    assert found.text.endswith(f"like a {SIZE} spread over {', '.join(zones)}")
    assert [new.labels[ZONE] for new in found.change.add] == zones


def test_the_fewest_and_roomiest_nodes_are_uncordoned():
    nodes = (node(name, gpus, unschedulable=True, taints=[CORDON]) for name, gpus in {"a": 2, "b": 8, "c": 4}.items())
    found = remedy("uncordon", *nodes, job("j", 6, template(2)))
    assert [found.count, found.text, *found.shell_lines()] == [2, "uncordon b, c", "kubectl uncordon node/b node/c"]


def test_an_uncordoned_node_keeps_its_other_taints():
    cordoned = node("n", unschedulable=True, taints=[CORDON, {"key": "team", "effect": "NoSchedule"}])
    assert texts(cordoned, pod("j")) == ["uncordon n, and add a toleration for taint team:NoSchedule"]


def test_a_pools_maximum_rises_by_the_nodes_that_the_job_lacks():
    assert offer("raise-pool-maximum", pool_manifests.pool(max=3), job("j", 4)) == [
        "raise the maximum of the pool gpu from 3 to 4"
    ]


# --- HyperNodes -------------------------------------------------------------------------------------------------------

SOFT = {"highestTierAllowed": None, "highestTierName": None, "mode": "soft"}
TIER_2 = {"highestTierAllowed": 2, "highestTierName": None, "mode": "hard"}
PARTS = {"name": "p", "subGroupSize": 4, "minSubGroups": 1, "matchLabelKeys": ["part"]}
LINE = {"key": "part", "operator": "In", "values": ["x"]}
SELECTOR = {"matchLabels": {"part": "x"}, "matchExpressions": [LINE]}


def widened(size, **spec):
    meta = {"labels": {"part": "x"}, "annotations": {"scheduling.k8s.io/group-name": "j"}}
    pods = (pod(f"j-{n}", 0, meta=meta, schedulerName="volcano") for n in range(size))
    group = obj(VOLCANO, "PodGroup", "j", spec={"minMember": size, **spec})
    answer = racks.after([*racks.racks(a=3, b=1, c=1), group, *pods]).why("j")
    (found,) = (each for each in answer.remedies if "networkTopology" in each.text)
    return found.kind, found.count, found.text, found.document()["change"]["patch"][0]["patch"]["spec"]


def test_a_network_topology_is_widened_by_the_smallest_step():
    field = "the networkTopology of the job"
    assert widened(4, networkTopology={"highestTierName": "rack"}) == (
        *("raise-tier", 2, f"set highestTierAllowed: 2 in {field}"),
        {"networkTopology": TIER_2},
    )
    assert widened(5, networkTopology=racks.RACK) == (
        *("soften-topology", None, f"set mode: soft in {field}"),
        {"networkTopology": SOFT},
    )


def test_the_subgroups_are_written_whole_with_only_their_tier_raised():
    by_name = {"mode": "hard", "highestTierName": "spine"}
    others = [
        {**PARTS, "name": "q", "minSubGroups": 0, "matchLabelKeys": ["other"], "networkTopology": by_name},
        {**PARTS, "name": "r", "minSubGroups": 0, "matchLabelKeys": ["other"]},
    ]
    own = {**PARTS, "labelSelector": SELECTOR}
    assert widened(4, subGroupPolicy=[own | {"networkTopology": racks.RACK}, *others]) == (
        *("raise-tier", 2, "set highestTierAllowed: 2 in the networkTopology of its subgroups"),
        {"subGroupPolicy": [own | {"networkTopology": {"mode": "hard", "highestTierAllowed": 2}}, *others]},
    )


def test_the_job_and_its_subgroups_are_widened_together_if_neither_is_enough():
    assert widened(4, networkTopology=racks.RACK, subGroupPolicy=[PARTS | {"networkTopology": racks.RACK}]) == (
        *("raise-tier", 2, "set highestTierAllowed: 2 in the networkTopology of the job and of its subgroups"),
        {
            "networkTopology": TIER_2,
            "subGroupPolicy": [PARTS | {"networkTopology": {"mode": "hard", "highestTierAllowed": 2}}],
        },
    )


def test_a_hypernode_keeps_its_members_when_new_nodes_join_it():
    *_, only_node = racks.racks(a=1)
    selectors = [{"regexMatch": {"pattern": "new-1$"}}, {"labelMatch": SELECTOR}, {"exactMatch": {"name": "a0"}}]
    answer = racks.after([only_node, racks.hypernode("a", 1, *selectors), racks.vcjob(3, racks.RACK)]).why("j")
    (found,) = (each for each in answer.remedies if each.kind == "add-nodes")
    member = {"type": "Node", "selector": {"exactMatch": {"name": "a0-new-2"}}}
    assert [found.text, *found.shell_lines()] == [
        "add 2 nodes like a0 (1 CPU) to HyperNode a (fill in the real names of the new nodes)",
        patches("hypernode.topology.volcano.sh/a", [add("/spec/members/-", member)]),
    ]


@pytest.mark.parametrize(
    ("reason", "message", "pool", "more"),
    [
        ("TriggeredScaleUp", "pod triggered scale-up: [{gpu 1->2 (max: 2)}]", "the pool gpu", "2 nodes"),
        ("NotTriggerScaleUp", "pod didn't trigger scale-up: 1 max node group size reached", "its pool", "3 nodes"),
    ],
)
def test_the_nodes_that_a_full_pool_of_an_autoscaler_lacks_raise_its_maximum(reason, message, pool, more):
    group = obj("scheduling.k8s.io/v1beta1", "PodGroup", "j", spec={"schedulingPolicy": {"gang": {"minCount": 3}}})
    pods = (waiting(name, schedulingGroup={"podGroupName": "j"}) for name in "xyz")
    said = {"reason": reason, "message": message, "lastTimestamp": "2026-03-01T10:30:00Z"}
    event = obj("v1", "Event", "e", involvedObject={"kind": "Pod", "name": "x"}, **said)
    model = node("a", labels={"eks.amazonaws.com/nodegroup": "gpu"})
    assert offer("raise-pool-maximum", model, running_on("old"), dumped(group), *pods, event) == [
        f"raise the maximum of {pool} by {more}, so that the autoscaler can add 3 nodes like a {SIZE}"
    ]


def exclusive_set(name, replicas=1):
    meta = {"annotations": {"alpha.jobset.sigs.k8s.io/exclusive-topology": "block"}}
    spec = {"parallelism": 3, "completions": 3, "template": template()}
    jobs = [{"name": "w", "replicas": replicas, "template": {"spec": spec}}]
    return obj("jobset.x-k8s.io/v1alpha2", "JobSet", name, meta, spec={"replicatedJobs": jobs})


@pytest.mark.quick(only=["1-in a new block domain-full", "2-in 2 new block domains of up to 3 nodes-with room"])
@pytest.mark.parametrize("nodes", [3, 9], ids=["full", "with room"])
@pytest.mark.parametrize(
    ("replicas", "where"), [(1, "in a new block domain"), (2, "in 2 new block domains of up to 3 nodes")]
)
def test_an_exclusive_topology_gets_a_new_domain_for_each_replica_and_names_the_holder(nodes, replicas, where):
    engine = loaded(*(node(f"n{at}", labels={"block": "one"}) for at in range(nodes)), exclusive_set("holder"))
    engine.run()
    engine.apply(exclusive_set("j", replicas))
    answer = engine.why("jobset/j")
    (added,) = (each for each in answer.remedies if each.kind == "add-nodes")
    assert (added.count, added.text.endswith(where)) == (3 * replicas, True)
    said = " ".join((answer.summary, *answer.details))
    assert (said.count("jobset/default/holder holds block one"), "job-key" in said) == (1, False)
