"""CronJob. It is not expanded, because the input has no clock for it, but a dump holds its Jobs and their pods."""

from __future__ import annotations

from gangsched_framework.objects import Group, Pod

CRON_JOB = "CronJob"
CRON_JOB_API = "batch/v1"
CRON_JOB_SHORT_NAME = "cj"


def is_of_cron_job(obj: Pod | Group) -> bool:
    return obj.workload is not None and obj.workload[0] == CRON_JOB
