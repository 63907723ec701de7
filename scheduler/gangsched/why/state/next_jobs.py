"""Which waiting job goes next, for the column NEXT of ``top jobs`` and a job's position in ``why``."""

from __future__ import annotations

from gangsched.engine.inspection import Inspector
from gangsched.why.model import Simulator
from gangsched_framework.objects import EntityKey
from gangsched_plugins.fairshare.hdrf_book import HdrfBook


def order_once_freed(engine: Simulator) -> list[EntityKey]:
    """Return the waiting jobs in the order in which they would be tried if what they wait for were freed now.

    HDRF's order depends on which resources are exhausted, so a full cluster's order does not last until a job starts.
    """
    fork = Inspector(engine.fork().core)
    waiting = fork.activate_in_order()
    orders = filter(None, (profile.fair_order for profile in fork.profiles.values()))
    books = (getattr(sort, "book", None) for order in orders for sort in order.plugins)
    hdrf_books = [book for book in books if isinstance(book, HdrfBook)]
    for book in hdrf_books:
        book.assume_freed(waiting)
    return fork.activate_in_order() if hdrf_books else waiting
