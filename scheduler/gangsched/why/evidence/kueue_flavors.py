"""Finds the parts of a pod's nodeSelector that come from Kueue, and not from the job's own manifest."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING

from gangsched.why.state.cluster import Cluster
from gangsched.why.state.nodes import Exclusion
from gangsched.why.wording import listed
from gangsched_framework.objects import Pod

if TYPE_CHECKING:
    from gangsched.manifests.kueue.objects import Flavor


def labels_of_kueue(cluster: Cluster, pod: Pod) -> set[str]:
    """Return the keys that Kueue puts in the pod's nodeSelector, even if the user has written them too."""
    kueue = cluster.engine.api_server.kueue
    if kueue is None or pod.key not in kueue.members.of_pod:
        return set()
    added = set(pod.spec.node_selector or ()).difference(kueue.members.as_submitted(pod).spec.node_selector or ())
    return added.union(*(flavor.node_labels for flavor in _assigned_flavors(cluster, pod)))


def flavor_lines(cluster: Cluster, pod: Pod, exclusions: Iterable[Exclusion]) -> Iterator[str]:
    """Yield a sentence for each of the pod's ResourceFlavors whose node labels are behind one of the exclusions.

    The user needs that sentence because the job's own manifest does not show the nodeSelector that rules nodes out.
    """
    selectors = (rule for rule in exclusions if rule.kind == "selector")
    excluding = {label for rule in selectors for label in rule.labels}
    for flavor in _assigned_flavors(cluster, pod):
        if labels := listed(f"{key}={value}" for key, value in flavor.node_labels.items() if key in excluding):
            yield (
                f"Kueue has assigned it flavor {flavor.name}, which adds the nodeSelector {labels}."
                " Kueue does not choose another flavor while the job stays admitted."
            )


def _assigned_flavors(cluster: Cluster, pod: Pod) -> list[Flavor]:
    """Return the ResourceFlavors in which Kueue has admitted the pod. A flavor that the input lacks is left out."""
    kueue = cluster.engine.api_server.kueue
    if kueue is None or pod.key not in kueue.members.of_pod:
        return []
    _, pod_set = kueue.members.of_pod[pod.key]
    names = dict.fromkeys(pod_set.flavors.values())
    return [kueue.catalog.flavors[name] for name in names if name in kueue.catalog.flavors]
