"""The custom resources that a plugin reads, such as scheduler-plugins' ElasticQuota."""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterable, Mapping
from typing import Any, NoReturn

from attrs import field, frozen

from gangsched_framework.claims.stored import Stored
from gangsched_framework.errors import ConfigurationError
from gangsched_framework.values import UNSET


class ReadOnlyDict(dict[str, Any]):
    """A dict that refuses every change, because an engine shares its objects with its forks."""

    def _refuse(self, *_arguments: object, **_keywords: object) -> NoReturn:
        raise TypeError("a lister's objects are read-only; change a copy, such as dict(obj.spec)")

    __setitem__ = __delitem__ = __ior__ = clear = pop = popitem = _refuse
    setdefault = update = _refuse  # pyright: ignore[reportAssignmentType]

    def __reduce__(self) -> tuple[Any, ...]:
        return ReadOnlyDict, (dict(self),)


def read_only(value: Any) -> Any:
    """Return a copy of a decoded document in which mappings are read-only and lists are tuples."""
    if isinstance(value, Mapping):
        return ReadOnlyDict({key: read_only(item) for key, item in value.items()})
    return tuple(map(read_only, value)) if isinstance(value, list | tuple) else value


_EMPTY = ReadOnlyDict()


@frozen(kw_only=True)
class CustomObject(Stored):
    """One custom resource that a plugin reads, such as an ElasticQuota.

    ``manifest`` is a read-only copy of the resource's manifest, in which lists have become tuples. ``key`` is
    ``namespace/name``. For a cluster-scoped resource, ``namespace`` is empty and ``key`` is the name alone.
    """

    api_version: str
    kind: str
    manifest: Mapping[str, Any] = field(converter=read_only, hash=False)
    creation_timestamp: int = field(default=UNSET, eq=False)
    """Engine time in nanoseconds: the manifest's ``creationTimestamp``, or else when the object was first applied."""

    @property
    def spec(self) -> Mapping[str, Any]:
        """The manifest's ``spec``, or an empty mapping."""
        return self.manifest.get("spec") or _EMPTY

    @property
    def status(self) -> Mapping[str, Any]:
        """The manifest's ``status``, or an empty mapping."""
        return self.manifest.get("status") or _EMPTY

    @property
    def labels(self) -> Mapping[str, str]:
        """The custom resource's ``metadata.labels``, or an empty mapping."""
        return self.manifest.get("metadata", _EMPTY).get("labels") or _EMPTY

    @property
    def annotations(self) -> Mapping[str, str]:
        """The custom resource's ``metadata.annotations``, or an empty mapping."""
        return self.manifest.get("metadata", _EMPTY).get("annotations") or _EMPTY

    def index_keys(self) -> Iterable[Hashable]:
        """Return the object's namespace as its only index key, so that ``Lister.indexed(namespace)`` finds it."""
        return (self.namespace,)


@frozen
class CustomKind:
    """A kind of custom resource. A plugin lists the kinds that it reads in its class attribute ``custom_kinds``.

    gangsched then loads the objects of that kind from its input, such as manifests or a cluster dump. The plugin gets
    them from ``handle.lister(kind)``, and refers to their events as ``ClusterEvent(kind, action)``.

    Two kinds are equal if their ``api_version`` and ``kind`` are.

    Attributes:
        api_version: The API group and version, such as ``scheduling.x-k8s.io/v1alpha1``.
        kind: The kind in a manifest, such as ``ElasticQuota``.
        plural: The resource's name on the API server. The default is the regular English plural in lower case, such as
            ``policies`` for ``Policy``.
        namespaced: False for a cluster-wide kind.
        validate: A function that is called with each ``CustomObject`` as it is loaded. If it raises ValueError or a
            GangschedError, the user gets that message with the object's file and line.
    """

    api_version: str
    kind: str
    plural: str = field(default="", eq=False, kw_only=True)
    namespaced: bool = field(default=True, eq=False, kw_only=True)
    validate: Callable[[CustomObject], object] | None = field(default=None, eq=False, kw_only=True, repr=False)

    def __attrs_post_init__(self) -> None:
        group, _, version = str(self.api_version).partition("/")
        if "." not in group or not version.isalnum():
            raise ConfigurationError(
                f"CustomKind: found the apiVersion {self.api_version!r}, but expected the API group and version of a "
                'custom resource, such as "example.com/v1"'
            )
        if not str(self.kind).isalnum():
            raise ConfigurationError(f'CustomKind: found the kind {self.kind!r}, but expected one such as "Budget"')


def declared_kinds(plugins: Iterable[Any]) -> tuple[CustomKind, ...]:
    """Return the custom resource kinds that these plugins list in ``custom_kinds``, without duplicates.

    Each plugin may be a class or an instance. Raises ConfigurationError if a plugin's ``custom_kinds`` is not a list of
    ``CustomKind``.
    """
    kinds: dict[CustomKind, None] = {}
    for plugin in (each for each in plugins if hasattr(each, "custom_kinds")):
        declared = plugin.custom_kinds
        if not isinstance(declared, list | tuple) or not all(isinstance(each, CustomKind) for each in declared):
            name = (plugin if isinstance(plugin, type) else type(plugin)).__name__
            raise ConfigurationError(f'plugin "{name}": custom_kinds must be a list of CustomKind')
        kinds.update(dict.fromkeys(declared))
    return tuple(kinds)


def not_declared(kind: CustomKind) -> ConfigurationError:
    """Return the error for a plugin that uses a custom resource kind which is missing from its ``custom_kinds``.

    Objects of an undeclared kind are not loaded, so without this error the plugin would silently see none.
    """
    return ConfigurationError(
        f"the kind {kind.kind} is not declared by the plugin that uses it; add it to custom_kinds in the plugin's class"
    )
