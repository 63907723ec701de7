"""What a field means in a checkpoint of version 1 that lacks it, where that is not the field's default."""

EARLIER_DEFAULTS: dict[str, dict[str, object]] = {
    "SchedulerConfig": {"job_order": "name"},
    "Settings": {"job_order": "name"},
}
"""The values by type and field. Later files state all of these fields."""
