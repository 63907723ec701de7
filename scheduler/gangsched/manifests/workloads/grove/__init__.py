"""Grove's PodCliqueSet, and Dynamo's DynamoGraphDeployment, which becomes one.

``clique_set.py`` and ``dynamo.py`` read a manifest into the ``CliqueSet`` of ``model.py``, and ``gangs.py`` expands
that. ``kinds.py`` imports them on use, since most inputs have neither kind.
"""

from __future__ import annotations

from gangsched_framework.objects import Pod

API, SET = "grove.io/v1alpha1", "PodCliqueSet"
CLIQUE, GANG, BASE_GANG = "grove.io/podclique", "grove.io/podgang", "grove.io/base-podgang"
"""The labels that name a pod's clique, its gang, and in a scaled gang the base gang that must start first."""
PART_OF = "app.kubernetes.io/part-of"
GATE = "grove.io/podgang-pending-creation"
"""The scheduling gate of a real cluster's pods."""
KAI_QUEUE, VOLCANO_QUEUE = "kai.scheduler/queue", "scheduling.grove.io/volcano-queue"
OF_GRAPH = ("nvidia.com/enable-grove", "nvidia.com/kai-scheduler-queue", "nvidia.com/volcano-queue")
"""The annotations that Dynamo's operator reads."""


def set_above(pod: Pod) -> tuple[str, str] | None:
    """Return the kind and name of the set that a dumped pod's labels name. Dumps seldom hold the owners in between."""
    is_of_clique = pod.owner is not None and pod.owner[0] == "PodClique" and PART_OF in pod.labels
    return (SET, pod.labels[PART_OF]) if is_of_clique else None
