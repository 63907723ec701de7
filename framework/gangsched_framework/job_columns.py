"""The columns of a job table that the replay itself does not use, such as a user or a deadline."""

from __future__ import annotations

from gangsched_framework.objects import Group, Pod

COLUMN = "column.gangsched.dev/"
"""The prefix of the annotations that hold these cells."""
ROW = "gangsched.dev/row"
"""The annotation that marks the groups and pods of a job table, with the number of their row."""


def columns_of(obj: Pod | Group) -> dict[str, str]:
    """Column name -> the text in the job's row. Empty cells are left out."""
    return {key.removeprefix(COLUMN): text for key, text in obj.annotations.items() if key.startswith(COLUMN)}
