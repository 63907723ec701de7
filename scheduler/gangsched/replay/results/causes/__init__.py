"""Splits all time queued by cause (docs/reference/outputs.md).

Both paths of a replay leave a ``History``: the nodes, the pods that ran on them, and what each waiting job lacked.
``account.account_for`` turns it into ``Causes``. On the engine, ``watch.CauseWatch`` writes the history.

``lacking`` takes each role's minimum, and adds the smallest other pods or children (by GPUs, then devices, CPU and
memory) until the job has its minimum. Under Kueue, all pod sets of the Workload must fit at once. ``fit`` packs those
pods, the most constrained first. If they fit, ``holds`` gives the cause:

- ``queue``: a limit of Proportion, Capacity or a Volcano plugin, or a closed queue.
- ``queue``: a ResourceQuota, an ElasticQuota, Kueue's quota or Volcano's ``enqueue``.
- ``order``: the job has quota in Kueue, but waits behind a StrictFIFO head or for ``blockAdmission``.
- ``order``: backfill, a nominated pod, a backoff or Volcano's next session.
- ``other``, or the plugin's category: another filter, such as pod anti-affinity, refused it last.
- ``capacity``: it is short of its Coscheduling ``minResources``.
- ``fragmentation``: it was refused a part of a GPU.
- ``fragmentation``, or ``topology`` for a job that has one: it blocks itself.

Under backoff, a job counts as blocking itself once it has fitted for longer than its longest backoff. But its cause
stays ``order`` while any pod is nominated, pipelined or at Permit, or while another job waits under backfill.

Volcano does not explain every waiting job in every session. If a job fits but has no explanation, the cause is
``other`` if the pods have affinity, spread rules, host ports, or volume or device claims. Otherwise, a job of unlike
pods within its queue's limits has blocked itself. Any other job has the cause ``queue`` under the plugins
``proportion`` and ``capacity``, and ``order`` without them.
"""
