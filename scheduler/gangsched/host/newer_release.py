"""Says when an answer could differ because the cluster runs a newer Kubernetes than the one whose rules we follow."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from gangsched.engine.inspection import Inspector
from gangsched.host.api_server import ApiServer
from gangsched.manifests.reading.releases import RULES_MINOR
from gangsched_framework.objects import KUBE_GROUP_API, Group, Pod

_LAST_COMPARED = 38
"""The newest release whose differences are known."""


def release_caveats(api: ApiServer, minor: int, about: Sequence[Pod | Group] | None = None) -> list[str]:
    """Return a warning if the cluster's Kubernetes release may schedule differently from gangsched.

    ``minor`` is the cluster's minor version, such as 38 for 1.38. Only a release newer than the one that gangsched
    models can cause the warning. The returned list holds one warning, or is empty.

    ``about`` holds the pods and groups to check. If ``about`` is None, all those in the engine are checked.
    """
    if minor <= RULES_MINOR:
        return []
    view = Inspector(api.jobs.core)
    objects = api.objects() if about is None else about
    said = f"the cluster runs Kubernetes 1.{minor}, but the rules of 1.{RULES_MINOR} are used"
    pods = (obj for obj in objects if isinstance(obj, Pod))
    own = [pod for pod in pods if pod.scheduler_name in view.profiles and not view.in_sessions(pod)]
    if minor > _LAST_COMPARED and own:
        return [said]
    native = [obj for obj in objects if isinstance(obj, Group) and obj.api_group == KUBE_GROUP_API]
    differs = {
        "victims": (api.lifecycle.victims.count > 0 and view.volcano_config is None) or _may_preempt(view, own),
        "topology domains": any(group.topology_key for group in native),
        "trees of groups": any(group.parent_name for group in native),
        "spreading with an empty selector": _has_empty_spread_selector(own),
    }
    if not any(differs.values()):
        return []
    return [f"{said}; {' and '.join(filter(differs.__getitem__, differs))} may differ"]


def _has_empty_spread_selector(pods: Iterable[Pod]) -> bool:
    spreads = (each.label_selector for spec in {pod.spec for pod in pods} for each in spec.topology_spread_constraints)
    return any(selector is not None and selector.empty for selector in spreads)


def _may_preempt(view: Inspector, pods: Iterable[Pod]) -> bool:
    lowest = min((pod.priority for pod in view.pods.values() if pod.node_name), default=None)
    return lowest is not None and any(pod.priority > lowest for pod in pods if not pod.node_name)
