"""The profile that stands in for KAI-Scheduler."""

from __future__ import annotations

from collections.abc import Sequence

from attrs import evolve

from gangsched_framework.gpus import GPU
from gangsched_framework.profile import KAI, STAND_IN, Profile
from gangsched_plugins import names

_PACK_GPUS = {"type": "MostAllocated", "resources": [{"name": GPU, "weight": 1}]}


def stand_in_for_kai(profiles: Sequence[Profile], *, prefers_double_run: bool) -> tuple[Profile, Profile]:
    """Return the stand-in, and the profile that it copies.

    Like KAI, it packs GPUs and places all minimums of a tree before its first spare pod. A user's own profile for KAI
    is copied as it is. That matters only if ``whatif`` tries it on pods that the stand-in has already.
    """
    if own := next((each for each in profiles if each.scheduler_name == KAI), None):
        return evolve(own, scheduler_name=STAND_IN), own
    first, fit = profiles[0], names.NODE_RESOURCES_FIT
    args = {**first.args, fit: {**first.args.get(fit, {}), "scoringStrategy": _PACK_GPUS}}
    return evolve(first, scheduler_name=STAND_IN, args=args, prefers_double_run=prefers_double_run), first
