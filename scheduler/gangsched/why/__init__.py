"""Answers why a job waits, and what would start it (docs/reference/why.md). Start reading at ``ask``.

``state`` reads the engine, and ``evidence`` reads what a real cluster has written. The table in ``ask`` leads from both
to one of the ``answers``. If the model can judge the job, ``diagnosis`` finds its cause with the functions in
``causes``, and ``search`` tries the ``remedies`` that ``table`` lists for that cause.
"""
