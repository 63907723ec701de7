"""``value``: a decorator that type checkers see as ``attrs.frozen``, but that makes a plain slotted class.

Setting a field of a frozen class takes three times as long (measured), and a cycle creates several such objects for
each pod. The objects that users pass in (pods, nodes, groups) are really frozen.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

__all__ = ["value"]

if TYPE_CHECKING:
    from attrs import frozen as value
else:
    from attrs import define

    def value(cls: type | None = None, *, eq: bool = True, **options: Any) -> Any:
        """Use it as ``attrs.frozen``; hashable by value unless ``eq`` is False."""
        return define(cls, eq=eq, unsafe_hash=eq or None, **options)


class Unset(int):
    """The creation time of an object whose manifest has none. It equals 0; ``Engine.apply`` sets the current time."""

    __slots__ = ()


UNSET = Unset()
