"""Job tables: traces with one job per row (docs/reference/traces.md).

``rows`` splits text or Python objects into cells. ``layouts`` says which column holds which field. ``cells`` parses
one value, ``reader`` turns rows into jobs, and ``trace`` turns jobs into PodGroups and pods. ``slurm``, ``swf`` and
``philly_log`` hold what those formats need beyond a column mapping.
"""
