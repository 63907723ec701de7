"""Opens a checkpoint of 0.9.0 or earlier, whose Reclaim ignored ``minRuntime`` and ``spareAfter``."""

from __future__ import annotations

from attrs import evolve

from gangsched_framework.profile import Profile
from gangsched_framework.registry import Registry
from gangsched_framework.saved_state import State
from gangsched_plugins.names import RECLAIM


def without_ignored_ages(state: State, registry: Registry) -> State:
    """Return the state without the arguments of such a Reclaim, so that the engine continues as it ran."""

    def cleaned(profile: Profile) -> Profile:
        saved = state["core"].get("plugins", {}).get(profile.scheduler_name, {}).get(RECLAIM)
        if saved is None or registry.is_third_party(RECLAIM) or "ages" in saved["state"]:
            return profile
        return evolve(profile, args={name: args for name, args in profile.args.items() if name != RECLAIM})

    return {**state, "config": evolve(state["config"], profiles=tuple(map(cleaned, state["config"].profiles)))}
