"""Reclaim: a job whose queue is below its share evicts pods of queues that are above theirs.

1. A job may reclaim if its queue then holds no more than its share.
2. Each victim holds a resource that the job lacks, and of which the victim's queue holds more than its share.
3. The last victim may take its queue below its share, if that queue still ends better off than the job's queue was.

``rule`` applies these sentences to amounts. ``victims`` adds the rules of the victims' groups, and ``budgets`` those of
disruption budgets. An attempt then takes these steps:

- ``bound`` counts where evictions could make room at all, from the table in ``holdings``.
- ``promising`` orders those places by harm, and ``widening`` searches more and more of them.
- ``plans`` lists the pods that the job could start with, and ``rivals`` what it must leave to other jobs of its queue.
- ``proposals`` lists sets of victims for those pods, with the help of ``room`` and in the order of ``harm``.
- ``search`` lets the scheduling algorithm check each proposal.

``obstacles`` says why a job may not reclaim.
"""

from gangsched_plugins.reclaim.plugin import Reclaim

__all__ = ["Reclaim"]
