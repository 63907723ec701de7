"""The stories of test_volcano_sessions, with HyperNodes, subgroups, the gang actions and their plugins."""

from collections import Counter

import pytest
from attrs import evolve

from gangsched.engine.model.decisions import Bind, Evict
from gangsched_framework.hypernodes import HyperNode, NetworkTopology, SubGroupPolicy
from gangsched_framework.objects import Node, Pod, PodDisruptionBudget, PodGroup, Queue, ResourceQuota
from gangsched_framework.pod_spec import LabelSelector
from gangsched_framework.policies import NodeGroupAffinity
from gangsched_framework.quantity import UNIT
from tests.budget import steps
from tests.properties.test_volcano_sessions import Story, configuration

RACKS = {"n1": "r1", "n2": "r1", "n3": "r2", "n4": "r2", "n5": "r3", "n6": "r3", "n7": "r4"}
DOMAINS = {1: RACKS, 2: {node: "s1" if rack in ("r1", "r2") else "s2" for node, rack in RACKS.items()}}
TREE = [
    HyperNode("r1", 1, "rack", nodes=("n1", "n2")),
    HyperNode("r2", 1, "rack", patterns=("^n[34]$",)),
    *(HyperNode(rack, 1, "rack", selectors=(LabelSelector((("rack", rack),)),)) for rack in ("r3", "r4")),
    HyperNode("s1", 2, children=("r1", "r2")),
    HyperNode("s2", 2, children=("r3", "r4")),
]
WISHES = [None, None, NetworkTopology(hard=False), *(NetworkTopology(tier=tier) for tier in (1, 1, 2))]
WISHES += [NetworkTopology(tier_name=name) for name in ("rack", "unknown")]
GPUS = {"enable": True, "resources": "nvidia.com/gpu"}
OWN_STRATEGY = {
    "volcano.sh/resource-strategy-scoring-type": "MostAllocated",
    "volcano.sh/resource-strategy-weight": '{"cpu": 1}',
}


def tier_of(wish):
    return wish and wish.hard and (wish.tier or {"rack": 1}.get(wish.tier_name))


class TopologyStory(Story):
    node_numbers = "12345678"  # n8 is in no HyperNode

    def __init__(self, seed, folder):
        super().__init__(seed, folder)
        self.apply(*TREE, PodDisruptionBudget("default", "first", LabelSelector((("part", "0"),)), 1))
        for _ in range(8):
            self.set_node()

    def configuration(self):
        draw, config = self.draw, configuration(self.draw)
        last = config["tiers"][-1]["plugins"]
        strategy = draw.choice(({}, {"sra": {**GPUS, "weight": 2}}, {"proportional": GPUS}))
        optional = [{"name": name} for name in ("nodegroup", "pdb", "resourcequota")]
        optional.append({"name": "resource-strategy-fit", "arguments": strategy})
        for plugin in [{"name": "network-topology-aware"}, *(each for each in optional if draw.random() < 0.35)]:
            last.insert(draw.randint(0, len(last)), plugin)
        for action in ("preempt", "reclaim"):
            config["actions"] = config["actions"].replace(action, draw.choice(("", "gang", "gang")) + action)
        return config

    def apply(self, *objects):
        super().apply(*map(self.varied, objects))

    def varied(self, obj):
        pick = self.draw.choice
        if isinstance(obj, Node):
            labels = {"rack": RACKS.get(obj.name, ""), "volcano.sh/nodegroup-name": pick("xxyz")}
            return evolve(obj, labels={**obj.labels, **labels})
        if isinstance(obj, Queue):
            limits = pick(({}, {}, {"volcano.sh/nodegroup-resource-limits": '{"x": {"cpu": 5}}'}))
            affinity = NodeGroupAffinity(("x",), (pick("yz"),))
            return evolve(obj, affinity=affinity, annotations={**obj.annotations, **limits})
        if isinstance(obj, PodGroup):
            policy = SubGroupPolicy("p", ("part",), 2, pick((0, 1, 1, 2)), None, pick(WISHES))
            return evolve(obj, network_topology=pick(WISHES), sub_groups=pick(((), (), (policy,))))
        if isinstance(obj, Pod) and obj.group_name and not obj.node_name:
            part = {} if obj.name[-1] == "4" else {"part": str(int(obj.name[-1]) // 2)}
            own = pick([{}] * 5 + [OWN_STRATEGY])
            return evolve(obj, labels={**obj.labels, **part}, annotations={**obj.annotations, **own})
        return obj

    def set_queue(self, name=None):
        super().set_queue(name)
        if "resourcequota" in self.fast.config.volcano.plugins:
            self.apply(ResourceQuota("default", "cpus", {"cpu": self.draw.choice((40, 99)) * UNIT}))

    def wait(self):
        super().wait()
        assert self.fast.core.volcano.warnings.keys() == self.plain.core.volcano.warnings.keys()

    def check(self, engine, report, pods):
        super().check(engine, report, pods)
        world = engine.core.world
        if "reclaim" not in engine.config.volcano.actions:  # which ignores HyperNodes
            self.check_nominations(world, report)
        bound = [pods[each.pod] for each in report.decisions if isinstance(each, Bind)]
        for pod in (pod for pod in bound if pod.group_key):
            group = world.forest.group(pod.group_key)
            members = [each for each in (*pods.values(), *self.succeeded) if each.group_key == group.key]
            if not all(each.incoming.requested.milli_cpu for each in members):
                continue  # backfill knows neither HyperNodes nor subgroups
            self.check_tier(world, group.network_topology, members)
            for policy in group.sub_groups if "part" in pod.labels else ():
                part = [each for each in members if each.labels.get("part") == pod.labels["part"]]
                self.check_tier(world, policy.network_topology, part)
                assert len(part) >= policy.size
                for each in part:  # Volcano counts a pod that holds a node whose resources are being released
                    if each.key in world.pods and not world.pods[each.key].node_name:
                        assert "once resource is released" in report.pods[each.key].status.message
                self.seen["subgroups"] += 1

    def check_nominations(self, world, report):
        for key in {each.by for each in report.decisions if isinstance(each, Evict)}:
            group = world.forest.group(key)
            if group and (tier := tier_of(group.network_topology)):
                nodes = [getattr(report.pods[pod], "nominated", "") for pod in report.jobs[key]]
                assert len({DOMAINS[tier][node] for node in nodes if node}) == 1
                self.seen["evicted within a tier"] += 1

    def check_tier(self, world, wish, members):
        tier = tier_of(wish)
        now = [world.pods[each.key] for each in members if each.key in world.pods]
        nodes = [pod.node_name for pod in now if pod.node_name in world.nodes and not pod.deleting]
        if tier and nodes:
            assert len({DOMAINS[tier][node] for node in nodes}) == 1
            self.seen[f"tier {tier}"] += 1


@pytest.mark.parametrize("seeds", [steps((4, 6), range(10))])
def test_jobs_keep_to_their_tiers_and_sessions_equal_the_plain_ones(tmp_path, seeds):
    seen = sum((TopologyStory(seed, tmp_path).play(25) for seed in seeds), Counter())
    assert set(+seen) >= {
        "tier 1",
        "tier 2",
        "subgroups",
        "preempted",
        "reclaimed",
        "discards",
        "evicted within a tier",
    }


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(10, 60))
def test_longer_stories(seed, tmp_path):
    TopologyStory(seed, tmp_path).play(40)
