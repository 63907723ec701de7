"""Answers why a job waits, and what would start it (docs/guides/why.md). Start reading at ``ask``.

``state`` reads the engine, and ``evidence`` reads what a real cluster has written. ``diagnosis`` finds the cause with
the functions in ``causes``. ``table`` gives each cause its details and its ``remedies``.
"""
