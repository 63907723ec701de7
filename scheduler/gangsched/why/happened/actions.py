"""Quotes the events in which a workload's controller says what it has done."""

from __future__ import annotations

from collections.abc import Iterator

from gangsched.manifests.dumps.losses import tells_of_action
from gangsched.manifests.reading.fields import Raw
from gangsched.manifests.reading.unchecked import dig, items_at, text_at
from gangsched.why.happened.removers import sentence
from gangsched.why.happened.traces import Traces
from gangsched.why.state.times import parsed

_MOST_ACTIONS = 2


def actions_on(traces: Traces, key: str, manifest: Raw) -> tuple[str, ...]:
    """Return sentences that quote the last two events in which the job's controller reports an action on the job.

    The older event comes first. Events about an earlier job of the same name are left out.
    """
    uid, created = text_at(manifest, "metadata", "uid"), parsed(text_at(manifest, "metadata", "creationTimestamp")) or 0
    events = [
        event
        for event in traces.of_others.get(key, ())
        if tells_of_action(event.reason, event.message)
        if event.uid in ("", uid or event.uid) and (parsed(event.time) or created) >= created
    ]
    said = []
    for event in sorted(events, key=lambda each: each.time)[-_MOST_ACTIONS:]:
        text = sentence(f"Its controller says ({event.reason}): {event.message}")
        if event.reason == "ExecuteAction" and (triggers := dict.fromkeys(_triggers(manifest, event.message.split()))):
            text += f" Its policies ask for that after {' or '.join(triggers)}."
        said.append(text)
    return tuple(said)


def _triggers(job: Raw, words: list[str]) -> Iterator[str]:
    """Yield the events and exit codes that may have made a Volcano Job's controller act, such as by restarting the job.

    ``words`` holds the words of the controller's message about the action. For example, if one word is ``RestartJob``
    and a policy of the Job restarts it on ``PodFailed``, then ``PodFailed`` is yielded.
    """
    for holder in (dig(job, "spec"), *items_at(job, "spec", "tasks")):
        where = f" in task {name}" if (name := text_at(holder, "name")) else ""
        for policy in items_at(holder, "policies"):
            if text_at(policy, "action") in words:
                events = policy.get("events")
                code = text_at(policy, "exitCode")
                named = (text_at(policy, "event"), *(events if isinstance(events, list) else ()))
                yield from (f"{each}{where}" for each in (*named, code and f"exit code {code}") if each)
