"""Warns of a duration that cannot be read. The engine treats it as absent, so the pod would silently never end."""

from __future__ import annotations

from gangsched.documents.errors import describe
from gangsched.manifests.dumps.facts import workload_key
from gangsched.manifests.reading.context import Context
from gangsched_framework.durations import DURATION, TIME_LIMIT, parse_duration
from gangsched_framework.objects import Group, Pod


def warn_of_unread_durations(context: Context, obj: Pod | Group) -> None:
    """Warn if a pod or group has a duration or a time limit that is not valid."""
    for key in (DURATION, TIME_LIMIT):
        if (text := obj.annotations.get(key)) is None:
            continue
        try:
            parse_duration(text)
        except ValueError as reason:
            context.where, context.label = "", workload_key(obj) or f"{type(obj).__name__}/{obj.namespace}/{obj.name}"
            context.warn_once(
                f"annotation {key} {text}",
                f"the annotation {key} is ignored: found {describe(text)}, "
                f"but expected a duration such as 48h or 300s ({reason})",
            )
