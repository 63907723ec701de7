"""Accelerators. Each returns what the plain algorithm would compute, with less work.

Some work remains:

- A plugin without columns keeps plans, boards and the memo only if it declares ``stateless`` or ``sign_pod``, and reads
  only the Node object. Boards and the memo also need it to lack PreFilter and PreScore.
- Without ``stable_key``, all jobs that are due in one second are tried if any must be.
- Counting repeated failures visits all waiting jobs at each event.
- Volcano's evicting actions still visit every waiting job. A hierarchical order is not transitive, so ``allocate``
  visits every job up to the last that may succeed.
- Gang preemption visits every possible victim if budgets, spread, affinity or a Reserve plugin apply.

Retries are skipped only when their turn comes, because a job that is placed ahead changes what they find.

After ``advance`` over a quiet time, only the oracle has a Volcano session due, so it may serve a new job up to a second
earlier.
"""
