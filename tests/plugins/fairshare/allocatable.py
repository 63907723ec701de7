"""Volcano's Allocatable in its plain form. The books have a faster one, which the tests compare with this."""

from gangsched_framework.resources import CPU, MEMORY
from gangsched_plugins.fairshare.amounts import EPSILON, Amounts
from gangsched_plugins.fairshare.comparisons import _requested


def beyond(allocated: Amounts, request: Amounts, limit: Amounts, *, upstream: bool = False) -> tuple[str, ...]:
    """The requested resources in which ``allocated + request`` would exceed ``limit``; empty if the request fits.

    ``pods`` is ignored. With ``upstream`` the comparison is strict, as in Volcano. The default allows an excess below
    ε, because otherwise a limit that water-filling left 1e-13 short would reject a task for ever.
    """
    return exceeding_requested(allocated.plus(request), limit, request, 0 if upstream else EPSILON)


def exceeding_requested(left: Amounts, right: Amounts, requested: Amounts, tolerance: float = 0) -> tuple[str, ...]:
    """The requested resources in which ``left`` exceeds ``right``.

    The comparison is strict by default. With a ``tolerance``, a smaller excess is accepted.
    """
    wanted = [name for name in _requested(requested) if name in (CPU, MEMORY) or left.scalars is not None]
    return tuple(name for name in wanted if _above(left.get(name), right.get(name), tolerance))


def _above(a: float, b: float, tolerance: float) -> bool:
    return a > b and (tolerance == 0 or a - b >= tolerance)
