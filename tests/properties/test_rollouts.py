"""Random templates, scales, evictions and node changes of one workload, on tight and on roomy clusters."""

import random
from collections import defaultdict
from functools import partial

import pytest

from gangsched import Engine
from tests.budget import seeds
from tests.rollout_manifests import GANG_PER_GROUP, KINDS, image_of, nodes, pods_of, service, warns
from tests.scheduler.host.running import evict, ran
from tests.scheduler.why.manifests import node

GROUP_INDEX = "leaderworkerset.sigs.k8s.io/group-index"
CHANGES = 12
ROOMY = 30


class Story:
    """Draws a workload and its changes. Each change is a function of an engine, so that several can play it."""

    def __init__(self, kind, seed, *, is_roomy=False, has_templates=True):
        self.random, self.kind = random.Random(f"{kind} {seed}"), kind
        self.is_roomy, self.has_templates = is_roomy, has_templates
        self.replicas = self.random.randint(1, 6)
        self.version, self.gpus = 1, 8
        self.surge = 0 if kind == "StatefulSet" else self.random.randint(0, 2)
        self.unavailable = self.random.randint(0 if self.surge else 1, 2)
        self.fields = {"unavailable": self.unavailable}
        if kind == "StatefulSet":
            self.fields["podManagementPolicy"] = self.random.choice(["Parallel", "OrderedReady"])
        else:
            self.fields["surge"] = self.surge
        if kind == "LeaderWorkerSet" and self.random.random() < 0.5:
            self.fields["scheduling"] = GANG_PER_GROUP
        self.size = 2 if kind == "LeaderWorkerSet" else 1
        self.nodes = ROOMY if is_roomy else self.replicas * self.size + self.random.randint(0, 2)
        self.first = [*nodes(self.nodes), self.manifest()]

    def manifest(self):
        return service(self.kind, f"v{self.version}", self.replicas, gpus=self.gpus, **self.fields)

    def changes(self):
        """Yield the name of each change, and the change."""
        names = ["scale", "repeat", "evict", "add node", "drain", *["template"] * 3 * self.has_templates]
        for name in self.random.choices(names, k=CHANGES):
            yield name, self._change(name)

    def _change(self, name):
        if name == "evict":
            return partial(evict_one, self.random.random())
        if name == "drain":
            drained = f"n{self.random.randrange(self.nodes)}"
            return lambda engine: engine.api_server.drain(engine.core.node(drained))
        if name == "add node":
            manifest = node(f"n{self.nodes}", self.random.choice([8, 9]))
            self.nodes += 1
        else:
            if name == "scale":
                self.replicas = self.random.randint(1, 6)
            elif name == "template":
                self.version += 1
                self.gpus = self.random.choice([4, 8] if self.is_roomy else [4, 8, 8, 9])
            manifest = self.manifest()
        return lambda engine: engine.apply(manifest)


def evict_one(fraction, engine):
    if bound := [pod.name for pod in pods_of(engine) if pod.node_name]:
        evict(engine, bound[int(fraction * len(bound))])


def replicas_of(engine):
    """The pods of each replica."""
    replicas = defaultdict(list)
    for pod in pods_of(engine):
        replicas[pod.labels.get(GROUP_INDEX, pod.name)].append(pod)
    return replicas


def is_ready(pods):
    return all(pod.node_name for pod in pods)


def ready(engine):
    return sum(map(is_ready, replicas_of(engine).values()))


def ready_without_surge(engine, story):
    """A LeaderWorkerSet gives the groups of its surge a further template at once, even if they run."""
    if story.kind != "LeaderWorkerSet":
        return ready(engine)
    return sum(is_ready(pods) for index, pods in replicas_of(engine).items() if int(index) < story.replicas)


def least_available(engine, story):
    """A LeaderWorkerSet does not count an old group that waits among those that it is about to replace."""
    least = story.replicas - story.unavailable
    if story.kind != "LeaderWorkerSet":
        return least
    old = (pods for pods in replicas_of(engine).values() if image_of(pods[0]) != f"v{story.version}")
    return least - sum(not is_ready(pods) for pods in old)


def placed(engine):
    return [(pod.name, image_of(pod), pod.node_name) for pod in pods_of(engine)]


def unplaced(engine):
    pods = [(pod.name, image_of(pod), pod.group_name, bool(pod.node_name)) for pod in pods_of(engine)]
    return pods, sorted(engine.cluster.groups)


def without_steps(story):
    """An engine that replaces all pods at once, which is the right end if there is room."""
    engine = ran(*story.first)
    engine.api_server.workloads.takes_steps = lambda *_: False
    return engine


@pytest.mark.quick(only=["0-Deployment"])
@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("seed", seeds(24, 140))
def test_a_rollout_keeps_to_its_limits(kind, seed):
    story = Story(kind, seed, is_roomy=seed % 4 == 3)
    engine = ran(*story.first)
    for name, change in story.changes():
        before = ready_without_surge(engine, story) if name == "template" else ready(engine)
        least = least_available(engine, story)
        change(engine)
        if name in ("scale", "evict", "drain"):  # these may take ready replicas themselves
            before = min(before, ready(engine))
        while True:
            assert len(replicas_of(engine)) <= story.replicas + story.surge, name
            assert ready(engine) >= min(before, least), name
            before = ready(engine)
            least = least_available(engine, story)
            if engine.step() is None:
                break
        engine.run()


@pytest.mark.quick(only=["0-Deployment"])
@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("seed", seeds(8, 24))
def test_with_room_the_steps_end_where_a_replacement_at_once_does(kind, seed):
    story = Story(kind, seed, is_roomy=True)
    engines = ran(*story.first), without_steps(story)
    for name, change in story.changes():
        for engine in engines:
            change(engine)
            engine.run()
        assert unplaced(engines[0]) == unplaced(engines[1]), name
        assert ready(engines[0]) == story.replicas


@pytest.mark.quick(only=["0-Deployment"])
@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("seed", seeds(8, 20))
def test_a_fork_and_a_checkpoint_go_on_as_the_original(kind, seed, tmp_path):
    story = Story(kind, seed)
    engine = ran(*story.first)
    copies = []
    for name, change in story.changes():
        for each in (engine, *copies):
            change(each)
        for _ in range(story.random.randrange(3)):
            for each in (engine, *copies):
                each.step()
        if engine.api_server.workloads.rollouts and len(copies) < 4:
            engine.save(tmp_path / "saved")
            copies += [engine.fork(), Engine.load(tmp_path / "saved")]
        for each in (engine, *copies):
            each.run()
            assert placed(each) == placed(engine), name


@pytest.mark.quick(only=["0-Deployment"])
@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("seed", seeds(8, 24))
def test_a_workload_that_keeps_its_template_takes_no_steps(kind, seed):
    story = Story(kind, seed, has_templates=False)
    engine, reference = ran(*story.first), without_steps(story)
    for name, change in story.changes():
        for each in (engine, reference):
            change(each)
            assert not each.api_server.workloads.rollouts
            each.run()
        assert (placed(engine), engine.core.now) == (placed(reference), reference.core.now), name
        assert not warns(engine, "rollout")
