"""Random stories under Kueue with a Topology: no node is given too much, racks are kept, and copies go on alike."""

from collections import Counter, defaultdict
from random import Random

import pytest

from gangsched import Engine
from tests.budget import steps
from tests.kueue_manifests import (
    BLOCK,
    GPU,
    HOST,
    RACK,
    asking,
    configuration,
    host,
    job,
    kueue,
    priority_class,
    queue,
    topology,
)

SECOND = 10**9
DEPTH = {BLOCK: 1, RACK: 2, HOST: 3}
"""How many parts of a node's name identify its domain."""


class Story:
    """Keeps its own record of the nodes and Jobs, and checks the engine's pods against that."""

    def __init__(self, seed):
        self.random = random = Random(seed)
        names = [f"b{block}-r{rack}-n{n}" for block in (1, 2) for rack in (1, 2) for n in range(random.randint(1, 3))]
        self.gpus = {name: random.choice([2, 4, 8]) for name in names}
        self.jobs = {}

    def setup(self):
        pick = self.random.choice
        objects = [configuration(**pick([{}, {"fairSharing": {}}])), *map(priority_class, range(3)), topology()]
        objects += [kueue("ResourceFlavor", name, nodeLabels={"pool": "a"}, topologyName="hall") for name in "ab"]
        objects += [host(name, gpus) for name, gpus in self.gpus.items()]
        for name in "xyz":
            preemption = {
                "withinClusterQueue": pick(["Never", "LowerPriority"]),
                "reclaimWithinCohort": pick(["Never", "LowerPriority", "Any"]),
            }
            objects += queue(
                name,
                {flavor: pick([6, 16]) for flavor in pick(["a", "ab", "b"])},
                cohortName=pick(["one", "one", "two"]),
                queueingStrategy=pick(["BestEffortFIFO", "BestEffortFIFO", "StrictFIFO"]),
                preemption=preemption,
            )
        return objects

    def next_step(self):
        random, chance = self.random, self.random.random()
        if self.jobs and chance < 0.25:
            name = random.choice(sorted(self.jobs))
            del self.jobs[name]
            verb = random.choice([Engine.finish, Engine.delete])
            return lambda engine: verb(engine, f"job/{name}")
        if chance < 0.4:
            return self._change_of_node(random.choice(sorted(self.gpus)))
        name, pods = f"j{random.getrandbits(32)}", random.choice([1, 2, 4, 6])
        request = random.choice(
            [{}, *({f"{mode}_topology": level} for mode in ("required", "preferred") for level in DEPTH)]
        )
        minimum = random.choice([None, None, 1])
        if pods > 1 and not minimum and HOST not in request.values() and random.random() < 0.4:
            request |= {"slice_required_topology": random.choice([RACK, HOST]), "slice_size": 2}
        self.jobs[name] = request
        manifest = job(
            name, random.choice("xyz"), pods, random.randint(1, 2), priority=random.randrange(3), minimum=minimum
        )
        return lambda engine: engine.apply(asking(manifest, **request))

    def _change_of_node(self, name):
        verb = self.random.choice(["drain", "fail_node"])

        def change(engine):
            view = engine.cluster.nodes.get(name)
            if view is None:
                engine.api_server.repair_node(name)
            elif view.node.unschedulable:
                engine.apply(host(name, self.gpus[name], unschedulable=False))
            else:
                getattr(engine.api_server, verb)(view.node)

        return change

    def check(self, engine):
        given, hosts = Counter(), defaultdict(list)
        for pod in engine.core.world.pods.values():
            assert pod.node_name == pod.spec.node_selector[HOST]
            given[pod.node_name] += pod.incoming.requested.get(GPU)
            hosts[pod.workload[1]].append(pod.node_name)
        assert all(amount <= self.gpus[name] for name, amount in given.items())
        for name, nodes in hosts.items():
            if level := self.jobs[name].get("required_topology"):
                assert len(domains(nodes, level)) == 1
            if level := self.jobs[name].get("slice_required_topology"):
                assert all(count % 2 == 0 for count in domains(nodes, level).values())


def domains(nodes, level):
    return Counter(tuple(name.split("-")[: DEPTH[level]]) for name in nodes)


@pytest.mark.quick(every=3)
@pytest.mark.parametrize("seed", range(12))
def test_a_story(seed, tmp_path):
    story = Story(seed)
    engines = [engine := Engine()]
    engine.apply(story.setup())
    for number in range(steps(20, 40)):
        if number % 10 == 5:
            engine.save(tmp_path / "checkpoint")
            engines = [engine, engine.fork(), Engine.load(tmp_path / "checkpoint")]
        step = story.next_step()
        for each in engines:
            step(each)
            each.run_until(each.now + 15 * SECOND)
            assert (each.bindings, each.evicted) == (engine.bindings, engine.evicted)
        story.check(engine)
    assert engine.bindings
