"""Reclaim: a job whose queue is below its share evicts pods of queues that are above theirs.

``claims`` has the rules of the queues, ``victims`` those of the victims' groups, and ``budgets`` those of disruption
budgets. ``plans`` lists the pods that a job could start with, and ``room`` proposes victims for them by counting
resources. ``search`` lets the scheduling algorithm check each proposal. ``bound`` rules out a job without any search.
"""

from gangsched_plugins.reclaim.plugin import Reclaim

__all__ = ["Reclaim"]
