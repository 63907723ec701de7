"""``List`` and the typed lists of the API, such as ``PodList``."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from gangsched.documents.errors import Step, describe, found, invalid, missing, printable
from gangsched.manifests.reading.context import Context
from gangsched.manifests.reading.fields import Raw
from gangsched_framework.errors import InputError

_LIST_FIELDS = ("apiVersion", "kind", "metadata", "items")
MAX_NESTING = 10


def is_list(manifest: Raw) -> bool:
    """Whether the manifest is a list of objects."""
    name = manifest.get("kind")
    return isinstance(name, str) and name.endswith("List") and ("items" in manifest or name == "List")


def list_items(manifest: Raw) -> list[Raw]:
    """The items of a list. In a typed list such as ``PodList``, items may omit apiVersion and kind."""
    for field in manifest:
        if field not in _LIST_FIELDS:
            raise invalid(f"found an unknown field, but expected {', '.join(_LIST_FIELDS)}", printable(field))
    if manifest["kind"] == "List" and manifest.get("apiVersion") != "v1":
        given = manifest.get("apiVersion")
        raise found("nothing" if given is None else describe(given), "v1", "apiVersion")
    if "items" not in manifest:
        raise missing("items", "a list")
    items = manifest["items"]
    if items is None:
        return []
    if not isinstance(items, list | tuple):
        raise found(describe(items), "a list", "items")
    return [list_item(manifest, index, item) for index, item in enumerate(items)]


def list_item(header: Raw, index: int, item: object) -> Raw:
    """Check one item of a list. An item without a kind takes its apiVersion and kind from ``header``."""
    if not isinstance(item, (dict, Mapping)):
        raise found(describe(item), "an object with apiVersion and kind", "items", index)
    if "kind" not in item and (kind := str(header.get("kind", "")).removesuffix("List")):
        return {"apiVersion": header.get("apiVersion"), "kind": kind, **item}
    return item


def flattened(
    manifest: Raw, steps: tuple[Step, ...] = (), context: Context | None = None
) -> Iterator[tuple[tuple[Step, ...], Raw]]:
    """Yield each object in ``manifest`` with its path, unpacking nested lists. ``steps`` is the path of ``manifest``.

    ``context`` gets the warnings about partial pages.
    """
    if not is_list(manifest):
        yield steps, manifest
        return
    if steps.count("items") >= MAX_NESTING:
        raise invalid(f"Lists are nested more than {MAX_NESTING} deep; put the objects in one List", *steps)
    if context is not None:
        warn_of_partial_page(context, manifest)
    try:
        items = list_items(manifest)
    except InputError as error:
        raise error.under(*steps) from None
    for index, item in enumerate(items):
        yield from flattened(item, (*steps, "items", index), context)


def warn_of_partial_page(context: Context, manifest: Raw) -> None:
    """Warn if the server had more items than this list holds."""
    meta = manifest.get("metadata")
    if isinstance(meta, Mapping) and (meta.get("continue") or meta.get("remainingItemCount")):
        count = meta.get("remainingItemCount")
        rest = f"remainingItemCount is {printable(count)}" if count else "metadata.continue is set"
        kind = printable(manifest["kind"])
        context.warn_once(
            f"partial {kind}",
            f"{kind} is a partial page ({rest}): the API server has more objects than this list holds; add the "
            "other pages, or the result is incomplete",
        )
