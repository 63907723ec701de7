"""Gangs of pods without an owner, as a program builds them, and the copies of their engine."""

from gangsched import Engine, make_node, make_pod, make_pod_group


def engine_with(*objects, nodes=1, gpus=4, policy="drf", **options):
    """An engine that has run the first cycles for the objects."""
    engine = Engine(policy=policy, **options)
    engine.apply(make_node(f"n{index}").capacity(gpu=gpus, pods=2000).obj() for index in range(nodes))
    submit(engine, *objects)
    return engine


def submit(engine, *objects):
    engine.apply(list(objects))
    engine.run_ready()


def pods(group, *indexes, gpus=1):
    return [make_pod(f"{group}-{index}").requests(gpu=gpus).in_group(group).obj() for index in indexes]


def gang(name, size):
    return [make_pod_group(name).min_count(size).obj(), *pods(name, *range(size))]


def with_copies(engine, folder):
    """The engine, its fork, and the engine that its checkpoint gives."""
    engine.save(folder / "saved")
    return [engine, engine.fork(), Engine.load(folder / "saved")]
