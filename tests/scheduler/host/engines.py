"""Engines for the many small cases of Kueue and of pools."""

from functools import cache

from gangsched import Engine
from tests.kueue_manifests import flavor, node

_empty = cache(Engine)


def engine_with(*objects, **options):
    """Without a configuration it starts as a fork, which is cheaper than loading the plugins again."""
    engine = Engine(**options) if isinstance(options.get("config"), dict) else _empty(**options).fork()
    engine.apply(*objects)
    return engine


def cluster(*objects, gpus=64, **options):
    """An engine with the node n in flavor a."""
    return engine_with(node(gpus=gpus), flavor(), *objects, **options)


def reasons(engine):
    """Why Kueue holds each waiting job."""
    return {each.job.rpartition("/")[2]: each.summary.partition(": ")[2].removesuffix(".") for each in engine.why()}
