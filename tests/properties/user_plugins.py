"""Plugins without columns, as users write them, and cores that run them."""

from zlib import crc32

from attrs import evolve

from gangsched.config import default_config
from gangsched.engine.model.settings import Settings
from gangsched.engine.scheduler import Scheduler
from gangsched_framework.profile import PluginRef
from gangsched_framework.status import SKIP, error, unresolvable, unschedulable
from gangsched_plugins.default_registry import default_registry

POINTS = ("preFilter", "filter", "preScore", "score", "reserve", "preBind")


def dice(*parts):
    return crc32(repr(parts).encode())


class Plugin:
    def __init_subclass__(cls):
        cls.name = cls.__name__

    def __init__(self, args, handle):
        self.snapshot = handle.snapshot
        self.calls = 0


class ByName(Plugin):
    """Reads the Node object and one label of the pod."""

    locality = "node"

    def sign_pod(self, pod):
        return pod.labels.get("app")

    def filter(self, state, pod, node):
        self.calls += 1
        if dice(node.name, pod.labels.get("app")) % 5 == 0:
            return unresolvable("not here")

    def score(self, state, pod, node):
        return dice(node.name, len(node.labels)) % 3


class ByNeighbours(ByName):
    """Reads the pods on the node, and nothing of the pod."""

    def sign_pod(self, pod):
        return ()

    def filter(self, state, pod, node):
        if any(dice(key) % 6 == 0 or "alone" in other.annotations for key, other in node.pods.items()):
            return unschedulable("bad company")

    def score(self, state, pod, node):
        return 1000 * node.pod_count

    def normalize_score(self, state, pod, nodes, scores):
        scores[:] = [100 * score // (max(scores) or 1) for score in scores]


class Undeclared(Plugin):
    """Reads the whole cluster; skips, narrows and fails now and then."""

    def pre_filter(self, state, pod, nodes):
        state.write("pods", sum(node.pod_count for node in nodes))
        names = frozenset(node.name for node in nodes[1:]) if dice(pod.name) % 5 == 0 else None
        return names, {0: SKIP, 1: unschedulable("not now")}.get(dice(pod.name) % 17)

    def filter(self, state, pod, node):
        roll = dice(pod.name, node.name, state.read("pods")) % 200
        return error("broken") if roll == 0 else unschedulable(f"rolled {roll % 2}") if roll < 50 else None

    def pre_score(self, state, pod, nodes):
        state.write("first", nodes[0].name)
        return SKIP if len(nodes) == 3 else None

    def score(self, state, pod, node):
        roll = dice(pod.name, node.name, state.read("first")) % 300
        return error("broken") if roll < 2 else roll % 20


class Ledger(Plugin):
    """Records reservations and never fails."""

    def reserve(self, state, pod, node_name):
        self.calls += 1

    def unreserve(self, state, pod, node_name):
        pass


class Licences(Ledger):
    """Fails at Reserve now and then, depending on what is assumed."""

    def reserve(self, state, pod, node_name):
        if pod.group_key and state.placement is None:  # at submit, a refusal would leave a gang below its minimum
            return None
        node = self.snapshot.node(node_name)
        roll = dice(pod.name, node_name, node and node.pod_count) % 90
        return error("broken") if roll == 0 else unschedulable("no licence") if roll < 3 else None


class PortsOnly(Licences):
    """Has work only for pods with host ports."""

    def applies_to(self, spec):
        return bool(spec.host_ports)

    def filter(self, state, pod, node):
        self.calls += 1
        return unresolvable("closed") if pod.spec.host_ports and dice(node.name) % 2 else None

    def reserve(self, state, pod, node_name):
        self.calls += 1
        return super().reserve(state, pod, node_name) if pod.spec.host_ports else None

    def pre_bind(self, state, pod, node_name):
        self.calls += 1


def core_with(*plugins, position=99, percentage=100, **settings):
    """The default profile with ``plugins`` at ``position`` of each point, and an unchanged ``other-scheduler``."""
    registry, config = default_registry(), default_config()
    (profile,) = config.profiles
    points = {point: list(refs) for point, refs in profile.points.items()}
    for plugin in plugins:
        registry.register(plugin.__name__, plugin)
        for point in POINTS:
            if registry.implements(plugin.__name__, point):
                points.setdefault(point, []).insert(position, PluginRef(plugin.__name__, 2))
    points = {point: tuple(refs) for point, refs in points.items()}
    profiles = [
        evolve(profile, points=points, percentage_of_nodes_to_score=percentage),
        evolve(profile, scheduler_name="other-scheduler"),
    ]
    return Scheduler(profiles, registry, settings=Settings(**settings), feature_gates=config.gates)
