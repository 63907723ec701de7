"""A trial of a user's manifests and objects, which ``Engine.apply`` reads before the clock starts."""

from __future__ import annotations

from collections.abc import Sequence

from gangsched.api import Engine, Source
from gangsched.bench.phases import Phase, PhasedTrial
from gangsched.bench.plugin_times import PluginTimer
from gangsched_framework.objects import ClusterObject, Pod


class AppliedTrial(PhasedTrial):
    """Times the pending pods of ``sources``: their admission by Kueue, their way into the queue, and their cycles.

    Manifests must be read together, which also queues their pods. So the scheduler gives those pods back, and gets them
    again while the clock runs. Otherwise a slow PreEnqueue plugin would go unnoticed.
    """

    def __init__(self, engine: Engine, sources: Sequence[Source], timer: PluginTimer | None) -> None:
        given = [source for source in sources if isinstance(source, Pod) and not source.node_name]
        engine.api_server.admits_later = True
        engine.apply([source for source in sources if not isinstance(source, Pod) or source.node_name])
        self._of_manifests = [pod for pod in engine.core.world.pods.values() if not pod.node_name]
        for pod in self._of_manifests:
            engine.core.delete(pod)
        pending = [*given, *self._of_manifests, *engine.api_server.admission.held.values()]
        phase = Phase(given, until="settled", timed=True)
        super().__init__(engine, [phase], frozenset(pod.key for pod in pending), timer)
        self._group_of = {pod.key: pod.group_key for pod in pending}

    def _change(self, add: Sequence[ClusterObject], delete: Sequence[ClusterObject]) -> None:
        for pod in self._of_manifests:
            self.engine.core.add(pod)
        self.engine.api_server.admits_later = False
        super()._change(add, delete)
