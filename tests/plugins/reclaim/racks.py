"""Random stories in which trees with many equal children reclaim in a full cluster of racks."""

from random import Random

from attrs import evolve

from gangsched import Engine
from gangsched_framework.objects import Pod, PodDisruptionBudget
from gangsched_framework.testing import selector
from tests.plugins.queue_sort.elastic import composite, gang, node, queue
from tests.plugins.reclaim.borrowers import IN_HIERARCHY, running, stop_slowly, with_groups, with_pods

SETUPS = ({"policy": "proportion"}, {"policy": "drf"}, {"config": IN_HIERARCHY, "retry": "on-release"})


def draw_borrower(rng, name, tenant, nodes):
    """A gang or a tree with a pod of 4 GPUs on each of the nodes. It may have pods or children to spare."""
    priority = rng.choice((0, 0, 1))

    def leaf(name, size):
        objects = gang(name, tenant, size, rng.choice((size, rng.randint(1, size))), priority=priority, gpu=4)
        return with_groups(objects, disruption_mode="all") if rng.random() < 0.15 else objects

    if len(nodes) < 3 or rng.random() < 0.6:
        objects = leaf(name, len(nodes))
    else:
        root = composite(name, tenant, rng.randint(1, 2), priority=priority)
        objects = [*root, *leaf(f"{name}-x", 2), *leaf(f"{name}-y", len(nodes) - 2)]
    return running(with_pods(objects, labels={"app": rng.choice("pq")}), *nodes)


def draw_tree(rng, name):
    count, size, in_rack = rng.randint(3, 7), rng.randint(1, 3), rng.random() < 0.8
    sizes, priority = rng.choice(((4,), (8,), (2,), (4, 8))), rng.randint(0, 1)
    objects = composite(name, "b", rng.choice((count, count, 1)), priority=priority)
    for at in range(count):
        objects += gang(f"{name}-c{at}", "b", size, size, in_rack, priority, gpu=rng.choice(sizes))
    return objects


def draw(seed):
    """Return the steps of a story: the full cluster, and then each tree."""
    rng = Random(seed)
    count = rng.randint(12, 24)
    cluster = [node(f"n{at:02}", 8, f"r{at // 3}") for at in range(count)]
    cluster += [queue("root"), queue("east", deserved=2 * count), queue("b", rng.randint(2, 6), deserved=6 * count)]
    cluster += [queue("a", 1, "east", deserved=count), queue("c", 1, "east", deserved=count)]
    if seed % len(SETUPS) != 2 and rng.random() < 0.4:
        cluster[-2] = queue("a", guarantee=3 * count)
    if rng.random() < 0.3:
        rule = {"selector": selector({"app": "p"}), "disruptions_allowed": rng.randint(2, 8)}
        cluster.append(PodDisruptionBudget(namespace="default", name="p", **rule))
    reach = rng.choice((0, 4, 40))
    halves = [f"n{at // 2:02}" for at in sorted(range(2 * count), key=lambda at: at + reach * rng.random())]
    while halves:
        size = rng.randint(1, 5)
        cluster += draw_borrower(rng, f"old{len(halves)}", rng.choice("aac"), halves[:size])
        halves = halves[size:]
    return [cluster, draw_tree(rng, "one"), draw_tree(rng, "two")]


def start(seed):
    engine = Engine(on_warning=lambda _: None, plugins=["Reclaim"], **SETUPS[seed % len(SETUPS)])
    if seed % 2:
        stop_slowly(engine)
    return engine


def play(engine, steps):
    """Take a step every 20 seconds. Returns all decisions, each with its time."""
    log = []
    engine.on_report.append(lambda report: log.extend((report.time, each) for each in report.decisions))
    for objects in (*steps, [], []):
        engine.run_until(engine.now + 20 * 10**9, lambda objects=objects: engine.apply(objects))
    return log


def with_specs(steps, change):
    return [[evolve(obj, spec=change(obj.spec)) if isinstance(obj, Pod) else obj for obj in step] for step in steps]


def with_one_spec(steps):
    known = {}
    return with_specs(steps, lambda spec: known.setdefault(repr(spec), spec))
