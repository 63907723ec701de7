"""Splits all time queued by cause (docs/reference/outputs.md).

Both paths of a replay leave a ``History``: the nodes, the pods that ran on them, and what each waiting job lacked.
``account.account_for`` turns it into ``Causes``. On the engine, ``watch.CauseWatch`` writes the history.
"""
