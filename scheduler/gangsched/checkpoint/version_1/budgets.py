"""Hands the budgets of version 1 to their controller. Up to 1.14.0, a budget's status never changed."""

from __future__ import annotations

from gangsched.engine.scheduler import Scheduler
from gangsched.host.api_server import ApiServer


def follow_budgets(core: Scheduler, server: ApiServer) -> None:
    for budget in core.world.disruption_budgets.values():
        server.controllers.disruption.follow(budget)
