"""The containers of a pod. Plugins import them from ``pod_spec``."""

from __future__ import annotations

from collections.abc import Mapping

from attrs import frozen


@frozen
class ContainerPort:
    """A port of a container. A ``host_port`` of 0 means that it uses no port of the node."""

    host_port: int = 0
    container_port: int = 0
    protocol: str = "TCP"
    host_ip: str = ""


@frozen
class Container:
    """A container of a pod.

    ``requests`` and ``limits`` map resource names to amounts in nano-units. A ``restart_policy`` of "Always" marks a
    sidecar.
    """

    name: str
    image: str = ""
    requests: Mapping[str, int] = {}
    limits: Mapping[str, int] = {}
    ports: tuple[ContainerPort, ...] = ()
    restart_policy: str = ""
