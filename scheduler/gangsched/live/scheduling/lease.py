"""Leader election on a Lease, by the rules of client-go."""

from __future__ import annotations

import random
import socket
import threading
import time
import uuid
from contextlib import suppress

from gangsched.live.client.api import ApiError, Client, Manifest
from gangsched.live.client.clock import timestamp
from gangsched.live.client.resources import collection_path
from gangsched.notes import as_warning


class Lease:
    """The Lease that elects the leader.

    A leader stops after two thirds of ``seconds`` without a renewal. A rival waits the full ``seconds``.

    Both measure on their own monotonic clocks, so the machines need not agree on the time.
    """

    def __init__(self, client: Client, namespace: str, name: str, seconds: int) -> None:
        self._client, self._name, self._seconds = client, name, seconds
        self._collection = collection_path("coordination.k8s.io/v1", "leases", namespace)
        self._path = f"{self._collection}/{name}"
        self.identity = f"{socket.gethostname()}_{uuid.uuid4()}"
        self.holder = ""
        self.retry_period = seconds * 2 / 15
        self._valid_until = 0.0
        self._observed: tuple[Manifest, float] = ({}, 0.0)

    def held(self) -> bool:
        return time.monotonic() < self._valid_until

    def acquire(self) -> bool:
        """Try once to take or renew the Lease. Raises ApiError."""
        began = time.monotonic()
        try:
            lease = self._request("GET", self._path)
        except ApiError as error:
            if error.code != 404:
                raise
            lease = {"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": {"name": self._name}}
        # The holder of a deleted Lease may still be working, so its last record counts until it expires.
        spec = lease.get("spec", self._observed[0])
        if spec != self._observed[0]:
            self._observed = (spec, time.monotonic())
        self.holder = spec.get("holderIdentity") or ""
        new = {"holderIdentity": self.identity, "leaseDurationSeconds": self._seconds, "renewTime": timestamp()}
        if self.holder != self.identity:
            if self.holder and began < self._observed[1] + spec.get("leaseDurationSeconds", self._seconds):
                self._valid_until = 0
                return False
            new |= {"acquireTime": timestamp(), "leaseTransitions": spec.get("leaseTransitions", -1) + 1}
        method, path = ("PUT", self._path) if "uid" in lease["metadata"] else ("POST", self._collection)
        try:
            self._request(method, path, lease | {"spec": spec | new})
        except ApiError as error:
            if error.code != 409:
                raise
            return False
        self._valid_until = began + self._seconds * 2 / 3
        return True

    def keep(self, stop: threading.Event) -> None:
        """Renew the Lease until ``stop``.

        A lapsed Lease is not taken again here, as the cluster must be listed anew.
        """
        while not stop.wait(self.retry_period * random.uniform(0.8, 1)) and self.held():
            try:
                self.acquire()
            except ApiError as error:
                self._client.tell(as_warning(f"renewing the Lease is retried: {error}"))

    def release(self) -> None:
        """Let a rival take over at once. If this fails, the Lease expires."""
        self._valid_until = 0
        with suppress(ApiError):
            lease = self._request("GET", self._path)
            if lease["spec"].pop("holderIdentity", None) == self.identity:
                self._request("PUT", self._path, lease)

    def _request(self, method: str, path: str, body: Manifest | None = None) -> Manifest:
        return self._client.request(method, path, body, timeout=self._seconds / 3)
