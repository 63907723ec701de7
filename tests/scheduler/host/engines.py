"""An engine with some objects, and what Kueue has decided in it."""

from gangsched import Engine


def engine_with(*objects, **options):
    engine = Engine(**options)
    engine.apply(*objects)
    return engine


def reasons(engine):
    """Why Kueue holds each waiting job."""
    return {each.job.rpartition("/")[2]: each.summary.partition(": ")[2].removesuffix(".") for each in engine.why()}


def flavor_of(name, engine):
    (pool,) = {
        engine.cluster.nodes[on].node.labels["pool"] for key, on in engine.bindings.items() if f"/{name}-" in key
    }
    return pool
