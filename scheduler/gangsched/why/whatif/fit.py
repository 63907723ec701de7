"""How many copies of a workload fit. Copies are made of the manifests, so each gets its own groups and claims."""

from __future__ import annotations

import io
import json
from collections.abc import Iterator, Mapping, Sequence
from functools import cache
from typing import Any

from attrs import evolve, frozen

from gangsched.host.sources import Source, texts_of
from gangsched.manifests import Decoder, read_files
from gangsched.manifests.reading.lists import flattened, list_item
from gangsched.manifests.reading.sources import STDIN
from gangsched.manifests.reading.sources import Source as Text
from gangsched.why.caveats import Caveats
from gangsched.why.diagnosis import diagnose
from gangsched.why.model import Change, Simulator
from gangsched.why.remedies.proof import settled
from gangsched.why.remedies.sizes import first_true
from gangsched.why.state.cluster import Cluster
from gangsched.why.state.nodes import Nodes, shapes_of
from gangsched.why.wording import counted
from gangsched_framework.errors import GangschedError
from gangsched_framework.objects import ClusterObject, Group, Pod

MAX_PODS = 20_000
_SHARED_KINDS = (
    "Class",
    "Runtime",
    "Template",
    "Queue",
    "Namespace",
    "Node",
    "Workload",
    "Volume",
    "Slice",
    "Quota",
    "Range",
    "Pool",
    "Flavor",
    "Topology",
    "Cohort",
)
"""Suffixes of the kinds that are not copied, because all copies share them."""
_REFERENCES = ("groupname", "group-name", "claimname", "labels", "labelselector")
"""Suffixes of the keys whose values may refer to a copied object by name."""


@frozen
class Fit:
    """The result of ``fit``: ``copies`` copies, of ``pods`` pods each, are fully bound without an eviction.

    ``cause`` says why no more fit.
    """

    copies: int
    pods: int
    cause: str | None
    summary: str
    not_modelled: tuple[str, ...] = ()

    def text(self) -> str:
        head = (
            f"{self.copies:,} {'copy fits' if self.copies == 1 else 'copies fit'}, of {counted(self.pods, 'pod')} each."
        )
        return f"{head}\nOne more: {self.cause}: {self.summary}" if self.cause else f"{head}\n{self.summary}"


def fit(engine: Simulator, workload: Sequence[Source]) -> Fit:
    """Count the copies of the ``workload`` that fit beside the pods that ``engine`` has bound.

    The engine must have run already. Raises GangschedError.
    """
    if STDIN in workload:
        raise GangschedError("--fit reads its input twice, so it cannot use standard input; name a file")
    built = [each for each in workload if isinstance(each, Pod | Group)]
    decoder, texts = engine.decoder, [] if len(built) == len(workload) else texts_of("--fit", workload)
    path = (texts and texts[0].name) or "the workload"
    if texts:
        read_files([], first=texts, decoder=decoder)  # reports errors with their lines
    rules = _caveats(engine, texts) if texts else Caveats(engine).of([obj for obj in built if isinstance(obj, Pod)])
    manifests = list(_manifests(texts))

    def read(number: int, decoder: Decoder) -> tuple[ClusterObject, ...]:
        if not texts:
            return _renamed_objects(built, number)
        text = json.dumps({"apiVersion": "v1", "kind": "List", "items": _renamed(manifests, number)}, default=str)
        return read_files([STDIN], decoder=decoder, stdin=io.StringIO(text), now=engine.now).objects

    copy = cache(lambda number: read(number, decoder))

    def with_copies(start: Simulator, numbers: range) -> tuple[Simulator, list[ClusterObject]]:
        """A fork that has run with these copies, and their objects."""
        if start.api_server.kueue is None:
            objects = [obj for number in numbers for obj in copy(number)]
            return settled(start, Change(add=tuple(objects))), objects
        fork = start.fork()
        with fork.api_server.applying(resubmit=True) as batch:  # Kueue reads each job's manifest, which a request keeps
            objects = [obj for number in numbers for obj in read(number, fork.decoder)]
            batch.add(objects, replace=True)
        return settled(fork), objects

    @cache
    def obstacle(count: int) -> tuple[str | None, str] | None:
        return refusal(engine, range(count))

    def refusal(start: Simulator, numbers: range) -> tuple[str | None, str] | None:
        fork, objects = with_copies(start, numbers)
        if victims := fork.evicted.keys() - engine.evicted.keys():
            return "capacity", f"it would evict {counted(len(victims), 'pod')}."
        waiting = next((obj for obj in objects if isinstance(obj, Pod) and obj.key not in fork.bindings), None)
        if waiting is None:
            return None
        cluster = Cluster(fork)
        finding = diagnose(cluster, cluster.jobs.goal(cluster.jobs.of_pod(waiting)))
        return finding.cause, finding.summary

    pods = [obj for obj in copy(0) if isinstance(obj, Pod)]
    if not pods or any(pod.node_name or pod.terminal or pod.deleting for pod in pods):
        fix = "remove their nodeName and status" if pods else "give a pod, or a workload that is not suspended"
        raise GangschedError(f"--fit: {path} must describe pending pods only; {fix}")
    nodes, most = Nodes(engine.core), max(1, MAX_PODS // len(pods))
    guess = min(int(nodes.slots(each[0])[nodes.allowed(each[0])].sum()) // len(each) for each in shapes_of(pods))
    too_many = first_true(lambda count: obstacle(count) is not None, guess + 1, most)
    if too_many is None or (found := obstacle(too_many)) is None:
        return Fit(most, len(pods), None, f"More may fit: the search ends at {MAX_PODS:,} pods.", rules)
    # Elastic copies that arrive together may each get some of their pods. For a clear message, add the last copy after
    # the others are placed.
    with_others, _ = with_copies(engine, range(too_many - 1))
    found = refusal(with_others, range(too_many - 1, too_many)) or found
    return Fit(too_many - 1, len(pods), *found, rules)


def _caveats(engine: Simulator, texts: Sequence[Text]) -> tuple[str, ...]:
    """The caveats of the file's pods. They are recorded only when a file is applied, so it is applied to a fork."""
    fork = engine.fork()
    with fork.api_server.applying(resubmit=True) as batch:
        objects = read_files([], first=texts, decoder=fork.decoder, now=fork.now).objects
        batch.add(objects, replace=True)
    return Caveats(fork).of([obj for obj in objects if isinstance(obj, Pod)])


def _manifests(texts: Sequence[Text]) -> Iterator[Mapping[str, Any]]:
    for source in texts:
        for piece in source.pieces(lambda _key, _line: None):
            if piece.item is not None:
                yield from (item for _, item in flattened(list_item(piece.header, piece.item, piece.content)))
            elif piece.content is not None:
                yield from (item for _, item in flattened(piece.content))


def _renamed_objects(objects: Sequence[Pod | Group], number: int) -> tuple[ClusterObject, ...]:
    """One copy of framework objects, whose pods and groups refer to the groups of that copy."""
    new = {obj.name: f"{obj.name}-c{number}" for obj in objects if isinstance(obj, Group)}
    copies = (evolve(obj, name=f"{obj.name}-c{number}", uid=f"{obj.uid}-c{number}") for obj in objects)
    return tuple(
        evolve(obj, group_name=new.get(obj.group_name, obj.group_name))
        if isinstance(obj, Pod)
        else evolve(obj, parent_name=new.get(obj.parent_name, obj.parent_name))
        for obj in copies
    )


def _renamed(manifests: list[Mapping[str, Any]], number: int) -> list[Mapping[str, Any]]:
    """The manifests of one copy, with new names and no status. Copy 0 also includes the shared objects."""
    own = [each for each in manifests if "metadata" in each and not each["kind"].endswith(_SHARED_KINDS)]
    old = [each["metadata"].get("name") or each["metadata"].get("generateName") for each in own]
    names = {name: f"{str(name)[:24].rstrip('.-')}-c{number}-{at}" for at, name in enumerate(old)}

    def rewrite(value: Any, refers: bool) -> Any:
        if isinstance(value, dict):
            inside = {key: refers or str(key).lower().endswith(_REFERENCES) or key == "selector" for key in value}
            return {key: rewrite(value[key], inside[key] and "queue" not in str(key)) for key in value}
        if isinstance(value, list):
            return [rewrite(item, refers) for item in value]
        return names.get(value, value) if refers and isinstance(value, str) else value

    copies = rewrite(own, False)
    for copy, name in zip(copies, old, strict=True):
        kept = {key: value for key, value in copy["metadata"].items() if key in ("namespace", "labels", "annotations")}
        copy["metadata"] = {**kept, "name": names[name]}
        copy.pop("status", None)
    return [*(each for each in manifests if number == 0 and each not in own), *copies]
