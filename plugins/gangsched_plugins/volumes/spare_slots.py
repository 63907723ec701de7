"""A lower bound on how many more volumes each node may attach, for all nodes at once."""

from __future__ import annotations

import numpy as np

from gangsched_framework.claims.of_pod import volume_claims
from gangsched_framework.claims.volumes import CSINode, VolumeAttachment
from gangsched_framework.handle import Handle
from gangsched_framework.objects import Pod
from gangsched_plugins.common.pod_sums import RowSums, Totals

_NO_LIMIT = 2**31


class SpareSlots:
    """Counts each claim of a node's pods, and each of its attachments, as one more volume of every driver.

    An exact count would have to follow every claim, volume and StorageClass. This one needs only the pods' specs.
    """

    def __init__(self, handle: Handle) -> None:
        self._table = handle.snapshot.table
        self._csi_nodes = handle.lister(CSINode)
        self._attachments = handle.lister(VolumeAttachment)
        self._claims = RowSums(self._table, _count_claims)
        self._attachment_changes = self._attachments.index_log.cursor()
        self._version = (-1, -1)
        self._limits: dict[str, Totals] = {}
        self._attached: Totals = np.zeros(0, np.int64)

    def at_least(self, driver: str) -> Totals:
        """By row: the node may attach at least this many more volumes of the driver."""
        self._catch_up()
        if driver not in self._limits:
            self._limits[driver] = self._limits_of(driver)
        return self._limits[driver] - self._attached - self._claims.amounts

    def _catch_up(self) -> None:
        table = self._table
        self._claims.sync()
        changed_nodes = self._attachment_changes.read()
        version = (table.epoch, self._csi_nodes.version)
        if changed_nodes is None or version != self._version:
            self._version = version
            self._limits.clear()
            self._attached = np.zeros(len(table.names), np.int64)
            changed_nodes = list(self._attachments.index_keys)
        for name in changed_nodes:
            if (row := table.row_of.get(str(name))) is not None:
                self._attached[row] = len(self._attachments.indexed(name))

    def _limits_of(self, driver: str) -> Totals:
        by_name = {each.name: min(each.limits[driver], _NO_LIMIT) for each in self._csi_nodes.indexed(driver)}
        return np.array([by_name.get(name, _NO_LIMIT) for name in self._table.names], np.int64)


def _count_claims(pod: Pod) -> int:
    return len(volume_claims(pod)) if pod.spec.has_claims else 0
