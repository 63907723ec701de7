"""Reads a gang's equal pods once: a line that repeats the one above, but for the pod's name, is not parsed again."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, NamedTuple

from gangsched.manifests.reading.names import DNS_SUBDOMAIN
from gangsched.traces.events import TraceEvent
from gangsched_framework.objects import Pod

_POD_FIELDS = frozenset(("apiVersion", "kind", "metadata", "spec"))
_METADATA_FIELDS = frozenset(("name", "namespace", "labels", "annotations"))


class Siblings(NamedTuple):
    """A pod, and the text of its line before and after its name."""

    first: Pod
    before: str
    after: str

    @classmethod
    def of(cls, text: str, body: Any, events: Sequence[TraceEvent]) -> Siblings | None:
        """Return the pattern of a line that adds one new pod. Return None if the name may matter to other fields."""
        if len(events) != 1 or events[0].verb != "add" or not isinstance(pod := events[0].obj, Pod):
            return None
        is_plain_pod = isinstance(body, dict) and body.keys() == _POD_FIELDS and body["kind"] == "Pod"
        if not is_plain_pod or not body["metadata"].keys() <= _METADATA_FIELDS or pod.node_name:
            return None
        if "\\u" in text:  # the name may be written differently from how it reads
            return None
        before, *after = text.split(f'"{pod.name}"')
        return cls(pod, f'{before}"', f'"{after[0]}') if len(after) == 1 else None

    def name_in(self, text: str) -> str:
        """Return the name of the pod on this line, or '' if the name is invalid or the line differs in another way."""
        if not (text.startswith(self.before) and text.endswith(self.after)):
            return ""
        name = text[len(self.before) : -len(self.after)]
        return name if DNS_SUBDOMAIN.accepts(name) else ""


def renamed(pod: Pod, name: str, uid: str) -> Pod:
    """Return a copy of the pod under another name and uid."""
    copy = pod.bound_to(pod.node_name)  # a private copy, at a tenth of the cost of evolve
    for field, text in (("name", name), ("uid", uid), ("key", f"{pod.namespace}/{name}")):
        object.__setattr__(copy, field, text)
    return copy
