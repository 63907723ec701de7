"""Answers for the workloads of the input that have no pod and no group in the model."""

from __future__ import annotations

from collections.abc import Iterator

from attrs import evolve

from gangsched.host.names import means
from gangsched.manifests.facts import dig, keys_of
from gangsched.manifests.fields import Raw
from gangsched.manifests.server import final_status, wants_pods
from gangsched.why.causes import kueue
from gangsched.why.causes.not_started import is_unhandled
from gangsched.why.causes.suspension import SUSPENDED_TEXT
from gangsched.why.model import Answer, Forecast
from gangsched.why.state.cluster import Cluster
from gangsched.why.state.jobs import name_of_key


def ended_text(manifest: Raw) -> str:
    """The summary for a workload that is finished, being deleted or scaled to zero."""
    word, message = final_status(manifest)
    if not word:
        return "It is being deleted." if dig(manifest, "metadata", "deletionTimestamp") else "It is scaled to zero."
    text = f"Its status is {word}{f' ({message})' if message else ''}."
    return f"{text} Volcano creates its pods again after vcctl job resume." if word == "Aborted" else text


def named_without_pods(given: Cluster, text: str, namespace: str | None) -> Answer | None:
    answers = (_answer(given, key, alone=True) for key in _keys(given) if means(text, name_of_key(key), namespace))
    return next(filter(None, answers), None) or _ended(given, text, namespace)


def waiting_without_pods(given: Cluster, namespace: str | None) -> Iterator[Answer]:
    """Answers for the waiting workloads without pods. One with an owner is skipped, unless Kueue holds it."""
    keys = [key for key in _keys(given) if namespace in (None, name_of_key(key).namespace)]
    objects = (obj for job in given.jobs.by_name.values() for obj in (*job.pods, *job.groups))
    known = {key for obj in objects for key in keys_of(obj)} if keys else set()
    for key in keys:
        if key not in known and (answer := _answer(given, key, alone=False)) and answer.state == "waiting":
            owned = dig(given.manifest(key), "metadata", "ownerReferences")
            if not owned or answer.cause in ("queue", "topology"):
                yield answer


def _ended(given: Cluster, text: str, namespace: str | None) -> Answer | None:
    key = next((key for key in given.facts.ended if means(text, name_of_key(key), namespace)), None)
    if key is None:
        return None
    answer = Answer(str(name_of_key(key)), "finished", 0, int(key.startswith("Pod/")), summary=given.facts.ended[key])
    if (manifest := given.manifest(key)) is not None and wants_pods(manifest):
        summary = "its pods have ended, but it has not. Its controller may back off before it creates new ones."
        answer = evolve(answer, state="unknown", cause="unknown", summary=summary)
    return evolve(
        answer,
        observed=given.facts.is_dump,
        forecast=Forecast(reason="it has no pods" if answer.cause else "it does not wait"),
    )


def _ended_by_eviction(given: Cluster, key: str) -> str:
    """A sentence on how an eviction ended the workload, or '' if none did."""
    failed = given.engine.lifecycle.victims.failed
    reason = failed.get(key, "").partition(": ")[2]
    return f"{reason[0].upper()}{reason[1:]}." if reason else ""


def _keys(given: Cluster) -> dict[str, None]:
    applied = given.engine.api_server.workloads.applied
    dumped = (
        key for kind in sorted(each.name for each in given.kinds if each.is_expanded) for key in given.facts.keys(kind)
    )
    queued = (key.removeprefix("Workload/") for key in given.facts.keys("Workload"))
    return dict.fromkeys((*given.engine.decoder.context.skipped_workloads, *applied, *dumped, *queued))


def _answer(given: Cluster, key: str, *, alone: bool) -> Answer | None:
    """The answer for the workload ``key``, which has no pods, or None.

    With ``alone``, also find its position in Kueue's queue. That is too slow for a list of jobs.
    """
    name, skipped = name_of_key(key), given.engine.decoder.context.skipped_workloads.get(key)
    answer = Answer(str(name), "waiting", 0, 0, forecast=Forecast(reason="it has no pods"))
    manifest = given.manifest(key) or {}
    if not wants_pods(manifest):
        return evolve(answer, state="finished", summary=ended_text(manifest))
    if failure := _ended_by_eviction(given, key):
        return evolve(answer, state="finished", summary=failure)
    if (of_kueue := kueue.without_pods(given, key, answer, alone=alone)) is not None:
        return of_kueue
    if skipped is not None:
        summary = "its pods are not in the input, so the model cannot judge it."
        texts = dict.fromkeys((*given.facts.reports(key), *given.facts.warnings(key), *given.facts.signs(key)))
        said = tuple(f"{name.kind}/{name.name}: {each}" for each in texts)
        if is_unhandled(given, manifest):
            summary = "no controller has handled it: it has no status and no pods. Check that its controller runs."
            return evolve(answer, cause="not-started", summary=summary, observed=True, reported=said)
        return evolve(
            answer, state="unknown", cause="unknown", summary=summary, not_modelled=(skipped.reason,), reported=said
        )
    return evolve(answer, cause="gated", summary=SUSPENDED_TEXT) if given.kinds.is_suspended(manifest) else None
