"""Volcano's session plugins: thin layers over the fair-share formulas and the kube node plugins."""

from typing import Any

from gangsched_plugins.volcano.binpack import Binpack
from gangsched_plugins.volcano.capacity import Capacity
from gangsched_plugins.volcano.conformance import Conformance
from gangsched_plugins.volcano.drf import Drf
from gangsched_plugins.volcano.gang import Gang
from gangsched_plugins.volcano.nodeorder import NodeOrder
from gangsched_plugins.volcano.overcommit import Overcommit
from gangsched_plugins.volcano.predicates import Predicates
from gangsched_plugins.volcano.priority import Priority
from gangsched_plugins.volcano.proportion import Proportion
from gangsched_plugins.volcano.sla import Sla

SESSION_PLUGINS: tuple[type[Any], ...] = (
    Priority,
    Gang,
    Conformance,
    Overcommit,
    Drf,
    Predicates,
    Proportion,
    Capacity,
    NodeOrder,
    Binpack,
    Sla,
)
