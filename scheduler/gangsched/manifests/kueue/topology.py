"""The annotations with which pods ask Kueue for a place in a Topology, and the checks of Kueue's webhook on them."""

from __future__ import annotations

import json
import re
from collections import Counter
from collections.abc import Mapping, Sequence
from contextlib import suppress
from functools import lru_cache
from itertools import pairwise
from typing import NamedTuple

from gangsched.documents.errors import Step, describe, found, invalid, missing, printable
from gangsched.manifests.reading.context import Context
from gangsched.manifests.reading.names import require_qualified
from gangsched_framework.errors import InputError, path_text
from gangsched_framework.objects import Pod

HOSTNAME = "kubernetes.io/hostname"
REQUIRED, PREFERRED, UNCONSTRAINED = "required", "preferred", "unconstrained"

_PREFIX = "kueue.x-k8s.io/podset-"
MODE_KEYS = {mode: f"{_PREFIX}{mode}-topology" for mode in (REQUIRED, PREFERRED, UNCONSTRAINED)}
SLICE_LEVEL, SLICE_SIZE = f"{_PREFIX}slice-required-topology", f"{_PREFIX}slice-size"
SLICE_LAYERS, GROUP_NAME = f"{SLICE_LEVEL}-constraints", f"{_PREFIX}group-name"
ANNOTATIONS = (*MODE_KEYS.values(), SLICE_LEVEL, SLICE_SIZE, SLICE_LAYERS, GROUP_NAME)

_TRUE, _FALSE = ("1", "t", "T", "true", "True", "TRUE"), ("0", "f", "F", "false", "False", "FALSE")
_MOST_LAYERS, _LARGEST_SIZE = 3, 2**31 - 1
_LAYERS_FORM = f'a JSON list of 1 to {_MOST_LAYERS} entries such as {{"topology": "example.com/rack", "size": 4}}'


class TopologyRequest(NamedTuple):
    """What the pods of one pod set ask for."""

    mode: str = UNCONSTRAINED
    """'' for ``unconstrained-topology: "false"``, which no flavor suits."""
    level: str = ""
    """The node label that is required or preferred."""
    slices: tuple[tuple[str, int], ...] = ()
    """The node label and the size of each layer of slices, widest first."""
    group: str = ""
    """The name that a leader shares with its workers."""

    @property
    def levels(self) -> list[str]:
        """The node labels that a Topology must have."""
        return [label for label in (self.level, *(label for label, _ in self.slices)) if label]


def request_in(annotations: Mapping[str, str]) -> TopologyRequest | None:
    """None if the annotations ask for nothing, or are invalid. The decoder has reported that."""
    if not annotations.keys().isdisjoint(ANNOTATIONS):
        with suppress(InputError):
            return _read(tuple(map(annotations.get, ANNOTATIONS)))
    return None


@lru_cache(maxsize=1024)
def _read(values: tuple[str | None, ...]) -> TopologyRequest:
    """``values`` are those of ``ANNOTATIONS``. Raises InputError with the annotation as its path."""
    given = {key: value for key, value in zip(ANNOTATIONS, values, strict=True) if value is not None}
    modes = [mode for mode, key in MODE_KEYS.items() if key in given]
    if len(modes) > 1:
        raise invalid(
            f"this annotation cannot be combined with {MODE_KEYS[modes[0]]}; keep one of them", MODE_KEYS[modes[1]]
        )
    mode, level, slices = (modes or [UNCONSTRAINED])[0], "", _slices(given)
    key = MODE_KEYS[mode]
    if mode != UNCONSTRAINED:
        level = given[key]
        require_qualified(level, key)
    elif given.get(key, "true") not in (*_TRUE, *_FALSE):
        raise found(describe(given[key]), '"true"', key)
    elif given.get(key) in _FALSE and not slices:
        mode = ""
    if GROUP_NAME in given:
        _check_group_name(given[GROUP_NAME], has_level=bool(level), has_slices=bool(slices))
    return TopologyRequest(mode, level, slices, given.get(GROUP_NAME, ""))


def _slices(given: Mapping[str, str]) -> tuple[tuple[str, int], ...]:
    if SLICE_LAYERS in given:
        if other := next((key for key in (SLICE_LEVEL, SLICE_SIZE) if key in given), ""):
            raise invalid(f"this annotation cannot be combined with {other}; keep one of them", SLICE_LAYERS)
        return _layers(given[SLICE_LAYERS])
    if SLICE_LEVEL not in given and SLICE_SIZE not in given:
        return ()
    if SLICE_SIZE not in given:
        raise missing(SLICE_SIZE, f"the number of pods in a slice, since {SLICE_LEVEL} is set")
    if SLICE_LEVEL not in given:
        raise missing(SLICE_LEVEL, f"a node label, since {SLICE_SIZE} is set")
    require_qualified(given[SLICE_LEVEL], SLICE_LEVEL)
    size = given[SLICE_SIZE]
    if not re.fullmatch(r"\+?[0-9]{1,10}", size) or not 1 <= int(size) <= _LARGEST_SIZE:
        raise found(describe(size), "a whole number of at least 1", SLICE_SIZE)
    return ((given[SLICE_LEVEL], int(size)),)


def _layers(text: str) -> tuple[tuple[str, int], ...]:
    try:
        layers = tuple((entry["topology"], entry["size"]) for entry in json.loads(text))
    except ValueError, TypeError, KeyError, RecursionError:
        layers = ()
    if not 1 <= len(layers) <= _MOST_LAYERS or any((type(label), type(size)) != (str, int) for label, size in layers):
        raise found(describe(text), _LAYERS_FORM, SLICE_LAYERS)
    for label, size in layers:
        require_qualified(label, SLICE_LAYERS)
        if not 1 <= size <= _LARGEST_SIZE:
            raise found(f"a size of {describe(size)}", "at least 1", SLICE_LAYERS)
    if len(dict(layers)) < len(layers):
        raise found("a level twice", "each level once", SLICE_LAYERS)
    for (_, outer), (_, inner) in pairwise(layers):
        if outer % inner:
            raise found(f"the size {inner} after {outer}", "each size to divide the one before it", SLICE_LAYERS)
    return layers


def _check_group_name(name: str, *, has_level: bool, has_slices: bool) -> None:
    if name.isdecimal():
        raise found(describe(name), "a name that is not a number", GROUP_NAME)
    if has_slices:
        raise invalid(
            "a pod set group cannot be combined with slices; remove this annotation or the podset-slice annotations. "
            "Kueue 0.20 allows the combination, but it is not modelled in gangsched",
            GROUP_NAME,
        )
    if not has_level:
        raise invalid(f"this annotation needs {MODE_KEYS[REQUIRED]} or {MODE_KEYS[PREFERRED]} beside it", GROUP_NAME)


# --- the webhook ------------------------------------------------------------------------------------------------------

Templates = Mapping[tuple[Step, ...], Sequence[Pod]]
"""The pods of a job, by the path of their template. A plain pod has the empty path."""


class _PodSet(NamedTuple):
    path: tuple[Step, ...]
    request: TopologyRequest
    size: int


def check_requests(context: Context, templates: Templates, *, is_whole: bool) -> None:
    """Raise InputError if Kueue's webhook would refuse the job. Only warn if the job is from a cluster.

    The sizes of the pod sets are checked only if ``is_whole``, which says that none of the job's pods is missing.
    """
    try:
        asking = ((path, pods) for path, pods in templates.items() if pods and asks(pods[0]))
        pod_sets = [_pod_set(context, (*path, "metadata", "annotations"), pods) for path, pods in asking]
        for pod_set in pod_sets if is_whole else ():
            _check_slice_size(context, pod_set)
        if is_whole and len(templates) > 1 and all(templates.values()):
            _check_groups(pod_sets)
    except InputError as error:
        if not context.from_server:
            raise
        text = f"{path_text(error.path)}: {error.message}; the workload's topology annotations are ignored"
        context.warn_once(f"topology request {error.message}", text)


def asks(pod: Pod) -> bool:
    return not pod.annotations.keys().isdisjoint(ANNOTATIONS)


def _pod_set(context: Context, path: tuple[Step, ...], pods: Sequence[Pod]) -> _PodSet:
    try:
        request = _read(tuple(map(pods[0].annotations.get, ANNOTATIONS)))
    except InputError as error:
        raise error.under(*path) from None
    # Each group of a LeaderWorkerSet is a Workload of its own.
    kind = context.kinds.of_pod(pods[0])
    return _PodSet(path, request, max(Counter(kind.kueue_workload_key("", pod) for pod in pods).values()))


def _check_slice_size(context: Context, pod_set: _PodSet) -> None:
    path, request, count = pod_set
    size = request.slices[0][1] if request.slices else 1
    if size > count:
        key = SLICE_SIZE if len(request.slices) == 1 else SLICE_LAYERS
        raise found(f"slices of {size} pods", f"at most the {count} of the pod set", *path, key)
    if count % size:
        text = (
            f"{path_text(path)}: {count} pods do not divide evenly into slices of {size}."
            " The remaining pods are not placed, as in "
            "Kueue 0.19; the partial slices of Kueue 0.20 are not modelled"
        )
        context.warn_once("partial slices", text)


def _check_groups(pod_sets: Sequence[_PodSet]) -> None:
    for name in dict.fromkeys(each.request.group for each in pod_sets if each.request.group):
        members = [each for each in pod_sets if each.request.group == name]
        group, path = f"group {printable(name)}", (*members[-1].path, GROUP_NAME)
        if len(members) != 2:
            raise found(f"{len(members)} pod sets in {group}", "a leader and its workers", *path)
        if min(each.size for each in members) != 1:
            raise found(f"{members[0].size} and {members[1].size} pods in {group}", "a leader of one pod", *path)
        if members[0].request != members[1].request:
            raise found(f"two topology requests in {group}", "the same for the leader and its workers", *path)
