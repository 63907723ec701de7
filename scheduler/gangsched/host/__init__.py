"""The default host. It simulates the API server, the controllers and the kubelets around the scheduler."""

from gangsched.host.default import Host

__all__ = ["Host"]
