"""Short ways to run an engine on manifests, and to see what became of its pods."""

from gangsched.host.options import HostOptions
from gangsched_framework.durations import DURATION, SECOND
from gangsched_framework.objects import EntityKey
from tests.scheduler.why.manifests import loaded, obj, pod, priority_class, template

HIGH = priority_class("high", 9)
URGENT = pod("urgent", priorityClassName="high", nodeSelector={"kubernetes.io/hostname": "a"})


def app(kind, name, each=None, **spec):
    each = each or template()
    meta = {**each["metadata"], "labels": {**each["metadata"].get("labels", {}), "app": name}}
    each = {"metadata": meta, "spec": {**each["spec"], "restartPolicy": "Always"}}
    return obj("apps/v1", kind, name, spec={"selector": {"matchLabels": {"app": name}}, "template": each, **spec})


LOGS = app("DaemonSet", "logs", template(0, cpu=2))


def lasting(seconds):
    """The metadata of work that takes this long."""
    return {"annotations": {DURATION: f"{seconds}s"}}


def ran(*manifests, config=None, **options):
    engine = loaded(*manifests, config=config, **options)
    engine.run()
    return engine


def started(*sources, config=None, **options):
    """An engine with a replay's ``HostOptions``, after the cycles of second 0. A freed node is taken at once."""
    engine = loaded(config=config, retry=None if config else "on-release")
    engine.api_server.configure(HostOptions(**options))
    engine.apply(*sources)
    engine.run_ready()
    return engine


def then(engine, *manifests):
    engine.apply(*manifests)
    engine.run()
    return engine


def at(engine, second):
    engine.run_until(second * SECOND)
    return engine


def evict(engine, *names):
    engine.api_server.evict([engine.cluster.pods[f"default/{name}"] for name in names], EntityKey("node/any"))


def places(engine):
    return {each.name: each.node_name for each in engine.cluster.pods.values()}


def created(engine):
    return sorted(each.name for each in engine.core.world.pods.values())


def uids(engine):
    return {each.name: each.uid for each in engine.cluster.pods.values()}


def kept(engine, before):
    """The names of the pods that still have their uid of ``before``."""
    return sorted(name for name, _ in uids(engine).items() & before.items())
