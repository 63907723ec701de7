"""What a plugin needs to add a controller to the simulated cluster. docs/reference/controllers.md shows how."""

from gangsched.host.user_controllers.contract import Client, Controller

__all__ = ["Client", "Controller"]
