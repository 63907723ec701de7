"""Opens a checkpoint of 1.3.0 or earlier that kept the order of plain manifests. It had no ``jobOrder`` yet."""

from __future__ import annotations

from attrs import evolve

from gangsched.config.job_order import with_default_of_replay
from gangsched_framework.saved_state import State


def with_old_ranks(state: State) -> State:
    """Return the state with ``jobOrder: arrival`` and the file's order, which now also breaks ties of victims."""
    old = (state.get("lifecycle") or {}).get("entry_order")
    if old is None:
        return state
    world = state["core"]["world"]
    ranks = {group: old[group] for group in world["forest"] if group in old}
    for pod in (*world["objects"]["Pod"].values(), *state["workloads"]["held"].values()):
        # The lone pods of one workload shared a rank.
        job = pod.entity_key if pod.workload is None else "/".join((pod.namespace, *pod.workload))
        if pod.group_key is None and job in old:
            ranks[pod.entity_key] = old[job]
    world = {**world, "ties": {"in_sessions": True, "ranks": ranks}}
    return {
        **state,
        "config": with_default_of_replay(state["config"]),
        "settings": evolve(state["settings"], job_order="arrival"),
        "core": {**state["core"], "world": world},
    }
