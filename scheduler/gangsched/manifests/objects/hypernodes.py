"""Volcano's HyperNode, and the ``networkTopology`` and ``subGroupPolicy`` of its PodGroup."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from functools import partial

from gangsched.documents.errors import describe, found, invalid, missing, printable
from gangsched.manifests.objects.metadata import Metadata
from gangsched.manifests.objects.selectors import label_selector
from gangsched.manifests.reading.context import Context
from gangsched.manifests.reading.fields import Raw, each, need, one_of, part
from gangsched.manifests.validation.selectors import validate_label_selector
from gangsched_framework.errors import InputError, did_you_mean, path_text
from gangsched_framework.hypernodes import HyperNode, NetworkTopology, SubGroupPolicy, compile_pattern, link_parents

_MATCHES = ("exactMatch", "regexMatch", "labelMatch")


def read_hypernode(context: Context, manifest: Raw, meta: Metadata) -> HyperNode:
    """A HyperNode. In a dump, an invalid member selects nothing, as in Volcano."""
    spec: Raw = manifest.get("spec") or {}
    _valid(context, partial(_validate_spec, spec), "it is read as it is", "spec")
    members = [
        member
        for at, member in enumerate(spec.get("members") or ())
        if _valid(context, partial(_validate_member, member), "the member selects nothing", "spec", "members", at)
    ]

    def matches(kind: str, how: str) -> list[Raw]:
        return [member["selector"][how] for member in members if member["type"] == kind and member["selector"].get(how)]

    return HyperNode(
        meta.name,
        spec.get("tier") or 0,
        spec.get("tierName") or "",
        tuple(match["name"] for match in matches("Node", "exactMatch")),
        tuple(match["pattern"] for match in matches("Node", "regexMatch")),
        tuple(map(label_selector, matches("Node", "labelMatch"))),
        tuple(match["name"] for match in matches("HyperNode", "exactMatch")),
    )


def _valid(context: Context, validate: Callable[[], object], consequence: str, *path: str | int) -> bool:
    """Whether ``validate`` passes. A failure raises InputError for a user's object, and warns for a dumped one."""
    try:
        validate()
    except InputError as error:
        error.under(*path)
        if context.strict and not context.from_server:
            raise
        context.warn_once(f"invalid {error.message}", f"{path_text(error.path)}: {error.message} ({consequence})")
        return False
    return True


def at_least(raw: Raw, name: str, least: int) -> None:
    """Refuse a field that is set to less than ``least``."""
    if raw.get(name) is not None and raw[name] < least:
        raise found(describe(raw[name]), f"at least {least}", name)


def _validate_spec(spec: Raw) -> None:
    need(spec, "tier", "a whole number, such as 1 for a rack")
    at_least(spec, "tier", 0)
    if not spec.get("members"):
        raise missing("members", "at least one member")


def _validate_member(member: Raw) -> None:
    need(member, "type", "Node or HyperNode")
    one_of(member, "type", ("Node", "HyperNode"))
    selector = member.get("selector") or {}
    given = [name for name in _MATCHES if selector.get(name) is not None]
    if len(given) != 1:
        raise found(" and ".join(given) or "nothing", f"one of {', '.join(_MATCHES)}", "selector")
    if member["type"] == "HyperNode" and given != ["exactMatch"]:
        raise found(given[0], "exactMatch, the only selector that Volcano reads for a HyperNode", "selector")
    part(member, "selector", _validate_selector)


def _validate_selector(selector: Raw) -> None:
    part(selector, "exactMatch", lambda raw: need(raw, "name", "the name of the member"))
    part(selector, "labelMatch", validate_label_selector)
    if (labels := part(selector, "labelMatch", label_selector)) is not None and labels.empty:
        raise found("an empty selector", "matchLabels or matchExpressions", "labelMatch")
    if pattern := part(selector, "regexMatch", lambda raw: need(raw, "pattern", "a regular expression")):
        try:
            compile_pattern(pattern)
        except ValueError as problem:
            what = f"{describe(pattern)} ({printable(problem)})"
            raise found(what, "a regular expression", "regexMatch", "pattern") from None


def check_tree(read: Mapping[str, tuple[HyperNode, Callable[[], str], bool]]) -> Iterator[str]:
    """Yield warnings about the tree that the HyperNodes of one read form.

    ``read`` holds each HyperNode, a function that gives its place, and whether a user wrote it. Raises InputError if a
    user's HyperNode closes a cycle or gives another one a second parent.
    """
    parents, problems = link_parents(hypernode for hypernode, _, _ in read.values())
    for name, problem in problems.items():
        _, place, written = read[name]
        text = f"{problem}, so Volcano allocates no job that has a networkTopology; remove one of these members"
        error = invalid(text, "spec", "members", where=place(), label=f"HyperNode/{name}")
        if written:
            raise error
        yield str(error)
    if absent := [child for child in parents if child not in read]:
        child, more = absent[0], f" ({len(absent) - 1} more)" if absent[1:] else ""
        hint = did_you_mean(child, [name for name in read if name not in parents and name != parents[child]])
        where = f"{read[parents[child]][1]()}: HyperNode/{parents[child]}"
        yield f"{where}: its member HyperNode {printable(child)} is not in this input{more}{hint}"


def read_network_topology(context: Context, owner: Raw) -> NetworkTopology | None:
    """The field ``networkTopology`` of ``owner``."""

    def read(raw: Raw) -> NetworkTopology:
        tier, name = raw.get("highestTierAllowed"), raw.get("highestTierName") or ""
        if context.strict and not context.from_server:
            one_of(raw, "mode", ("hard", "soft"))
            at_least(raw, "highestTierAllowed", 0)
            if tier is not None and name:
                raise found("highestTierAllowed and highestTierName", "one of the two")
        return NetworkTopology(raw.get("mode") != "soft", tier, name)

    return part(owner, "networkTopology", read)


def read_sub_groups(context: Context, spec: Raw) -> tuple[SubGroupPolicy, ...]:
    """The ``subGroupPolicy`` of a PodGroup's spec."""

    def read(raw: Raw) -> SubGroupPolicy:
        keys = tuple(raw.get("matchLabelKeys") or ())
        if context.strict and not context.from_server:
            at_least(raw, "subGroupSize", 1)
            at_least(raw, "minSubGroups", 0)
        valid = _valid(context, partial(part, raw, "labelSelector", validate_label_selector), "it forms no subgroup")
        return SubGroupPolicy(
            raw.get("name") or "",
            keys if valid else ("",),  # no pod has a label without a name
            raw.get("subGroupSize") or 1,
            raw.get("minSubGroups") or 0,
            part(raw, "labelSelector", label_selector),
            read_network_topology(context, raw),
        )

    return each(spec, "subGroupPolicy", read)
