"""What the engine asks the in-tree plugins for volumes and devices, so that it need not call them for every node."""

from __future__ import annotations

from collections.abc import Hashable
from typing import Protocol, TypeGuard

import numpy as np
from numpy.typing import NDArray

from gangsched_framework.cycle_state import CycleState
from gangsched_framework.objects import Pod
from gangsched_framework.runtime.in_tree import is_in_tree
from gangsched_framework.state.change_log import ChangeLog
from gangsched_framework.state.node_table import NodeTable

RowKinds = NDArray[np.bool_] | NDArray[np.integer]
"""A number for each row of the node table. None is negative, or more than a few times the number of rows."""


class JudgesClaims(Protocol):
    """A plugin that judges nodes by a pod's claims. It has no columns, because each pod has other claims.

    Its NormalizeScore, if it has one, scales the scores so that the largest becomes 100.
    """

    stale_nodes: ChangeLog[str]
    """The names of the nodes whose answers may have changed, as of the last ``sign_claims`` that returned a key.

    A change of the Node itself is not logged.
    """

    def sign_claims(self, pod: Pod) -> Hashable:
        """A cache key: pods with equal keys get equal answers for a node until it is stale. None disables caching."""
        ...

    def row_kinds(self, state: CycleState, pod: Pod, table: NodeTable) -> RowKinds | None:
        """Number the rows so that those with equal numbers get equal answers from Filter and Score.

        None means that any two rows may differ.
        """
        ...


def judges_claims(plugin: object) -> TypeGuard[JudgesClaims]:
    """Return whether the engine may rely on ``JudgesClaims``. A user's subclass inherits it, but may read more."""
    return is_in_tree(plugin) and hasattr(plugin, "row_kinds")
