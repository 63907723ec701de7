"""Many queues' limits rise and fall, and the engine decides as the plain one does. GANGSCHED_SEEDS=A:B runs others.

The plain engine asks about each waiting job before every pop, and sorts all queues by fresh keys.
"""

from collections import Counter
from random import Random

import pytest
from attrs import evolve

from gangsched import Engine, make_composite_pod_group, make_node, make_pod, make_pod_group, make_pods, make_queue
from gangsched_framework.durations import SECOND
from gangsched_plugins.queue_sort.hdrf import HDRF
from gangsched_plugins.queue_sort.proportion import Proportion
from gangsched_queue.fair.lazy_lane_tree import LazyLaneTree
from gangsched_queue.fair.queue_order import QueueOrder
from tests.pool_manifests import pool
from tests.properties.test_vain_preemptors import RANKED, chosen_seeds, in_queue

QUEUES = [f"u{at}" for at in range(9)]
DEPARTMENTS = ["d0", "d1", "d2"]
STEPS = 60

frozen_queues = set()
"""What the two subclasses read. A story changes it, and tells no engine."""


class FreezingProportion(Proportion):
    name = "FreezingProportion"

    def overused(self, tenant):
        return "frozen" if tenant.name in frozen_queues else super().overused(tenant)


class FreezingHDRF(HDRF):
    name = "FreezingHDRF"

    def tenant_key(self, tenant):
        return (tenant.name in frozen_queues, *super().tenant_key(tenant))


SETUPS = [
    {"policy": "proportion"},
    {"policy": "hdrf"},
    {"policy": "drf", "plugins": ["Capacity"], "plugin_args": {"Capacity": {"hierarchical": True}}},
    {"policy": "proportion", "plugins": RANKED},
    {"policy": "hdrf", "plugins": ["Proportion"], "plugin_args": {"HDRF": {"mode": "upstream"}}},
    {"policy": "drf", "plugins": [FreezingProportion]},
    {"retry": "on-release", "plugins": [FreezingHDRF]},
    {"policy": "drf", "plugins": [*RANKED, "Capacity"]},
    {"policy": "hdrf", "plugins": ["Reclaim"]},
    {"policy": "proportion", "plugins": ["Reclaim"], "plugin_args": {"Proportion": {"borrow": True}}},
    {"policy": "hdrf", "plugins": RANKED, "plugin_args": {"HDRF": {"mode": "upstream"}}},
]


def random_queue(draw, name):
    department = draw.choice(DEPARTMENTS)
    weight = draw.choice([1, 1, 3])
    queue = make_queue(name).weight(weight).deserved(gpu=2).parent(department)
    queue = queue.hierarchy(f"root/{department}/{name}", f"1/1/{weight}")
    if draw.random() < 0.5:
        queue = queue.capability(gpu=draw.choice([2, 4, 8]))
    if draw.random() < 0.15:
        queue = queue.guarantee(gpu=2)
    return evolve(queue.obj(), state="Closed" if draw.random() < 0.1 else "Open")


def random_department(draw, name):
    return make_queue(name).deserved(gpu=8).capability(gpu=draw.choice([8, 12, 100])).obj()


def random_job(draw, name):
    """Return the objects of a lone pod, a gang or a tree with an optional child, with the root first."""
    requests = {"cpu": draw.choice([1, 6])} | ({"gpu": draw.choice([1, 2, 4])} if draw.random() < 0.85 else {})
    kind = draw.choice(["pod", "pod", "gang", "tree"])
    if kind == "pod":
        builders = [make_pod(name).requests(**requests)]
    elif kind == "gang":
        group = make_pod_group(name).min_count(draw.choice([1, 2]))
        builders = [group, make_pods(2, name).requests(**requests).in_group(name)]
    else:
        builders = [make_composite_pod_group(name).min_group_count(1)]
        for child in (f"{name}-x", f"{name}-y"):
            builders.append(make_pod_group(child).parent(name).topology("rack").min_count(2))
            builders.append(make_pods(2, child).requests(**requests).in_group(child))
    builders[0] = builders[0].in_queue(draw.choice(QUEUES))
    priority = draw.choice([0, 0, 5, 9])
    objects = []
    for builder in builders:
        built = builder.priority(priority).obj()
        objects += built if isinstance(built, list) else [built]
    return objects


class Story:
    """The draws do not depend on the engine's options, as long as its decisions do not."""

    def __init__(self, seed, **options):
        self.draw = Random(seed)
        self.engine = Engine(**SETUPS[seed % len(SETUPS)], **options, on_warning=lambda _: None)
        self.jobs = []
        self.nodes = 0
        self.failures = Counter()
        self.failing = self.draw.choice([0, 0, 2])
        """How often the binding of each second pod of a gang fails."""
        frozen_queues.clear()
        self.engine.apply([random_department(self.draw, name) for name in DEPARTMENTS])
        self.engine.apply([random_queue(self.draw, name) for name in QUEUES])
        if self.draw.random() < 0.3:
            self.engine.apply(pool(max=2, boot="7s", scaleDownAfter="10s", labels={"rack": "pool"}))
        for _ in range(3):
            self.add_node()
        for _ in range(15):
            self.submit()

    def bind(self, decision):
        if not decision.pod.endswith("-1") or self.failures[decision.pod] >= self.failing:
            return None
        self.failures[decision.pod] += 1
        return "the API server is busy"

    def add_node(self):
        node = make_node(f"n{self.nodes}").capacity(cpu=24, gpu=self.draw.choice([4, 8]), pods=110)
        self.engine.apply(node.label("rack", f"r{self.nodes // 2}").obj())
        self.nodes += 1

    def submit(self):
        self.jobs.append(random_job(self.draw, f"job{len(self.jobs):03}"))
        self.engine.apply(self.jobs[-1])

    def present(self, objects):
        return [each for each in objects if self.engine.core.known(each) is not None]

    def end_a_running_job(self):
        bound = {key.removeprefix("default/").partition("-")[0] for key in self.engine.bindings}
        running = [objects for objects in self.jobs if objects[0].name in bound]
        if running:
            self.engine.delete(self.present(reversed(self.draw.choice(running))))

    def cancel_a_job(self):
        self.engine.delete(self.present(reversed(self.draw.choice(self.jobs))))

    def move_a_job(self):
        for root in self.present(self.draw.choice(self.jobs)[:1]):
            self.engine.apply(in_queue(self.engine.core.known(root), self.draw.choice(QUEUES)))

    def edit_a_queue(self):
        self.engine.apply(random_queue(self.draw, self.draw.choice(QUEUES)))

    def edit_a_department(self):
        self.engine.apply(random_department(self.draw, self.draw.choice(DEPARTMENTS)))

    def delete_a_queue(self):
        self.engine.delete(self.present([make_queue(self.draw.choice(QUEUES)).obj()]))

    def freeze_or_thaw(self):
        frozen_queues.symmetric_difference_update({self.draw.choice(QUEUES)})

    def play(self, *, forks=False):
        """Return the bindings and evictions after each burst of changes. With ``forks``, a fork often takes over."""
        changes = [self.submit] * 8 + [self.end_a_running_job] * 8 + [self.edit_a_queue] * 3
        changes += [self.add_node, self.cancel_a_job, self.move_a_job, self.edit_a_department]
        changes += [self.delete_a_queue, self.freeze_or_thaw]
        states = []
        for step in range(STEPS):
            for change in self.draw.choices(changes, k=self.draw.choice([1, 1, 3])):
                change()
            if forks and step % 7 == 6:
                self.engine = self.engine.fork()
            self.engine.host.bind_call = self.bind
            self.engine.run_until(self.engine.now + SECOND)
            states.append((list(self.engine.bindings.items()), list(self.engine.evicted.items())))
        return states


@pytest.mark.parametrize("seed", chosen_seeds(2 * len(SETUPS), 110))
@pytest.mark.quick(only=["4", "7"])
def test_an_engine_and_its_forks_decide_as_the_plain_engine(seed):
    plain = Story(seed, accelerators=False).play()

    story = Story(seed)
    assert story.play() == plain
    story.engine.core._check()
    assert Story(seed).play(forks=True) == plain


@pytest.mark.quick(only=[])
@pytest.mark.parametrize(
    ("seed", "owner", "method"),
    [
        (0, QueueOrder, "_put_back_within_limits"),
        (2, QueueOrder, "_put_back_within_limits"),
        (1, LazyLaneTree, "note_moved"),
        (1, LazyLaneTree, "has_rivals"),
    ],
)
def test_the_stories_notice_a_queue_that_is_not_asked_or_sorted_again(monkeypatch, seed, owner, method):
    right = Story(seed).play()
    monkeypatch.setattr(owner, method, lambda *_: None)
    assert Story(seed).play() != right
