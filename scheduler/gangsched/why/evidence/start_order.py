"""Controllers that create some roles of a job only after the others run. The model creates all pods at once."""

from __future__ import annotations

from gangsched.manifests.facts import dig, items_at, text_at
from gangsched.manifests.fields import Raw
from gangsched.why.state.jobs import Job, Jobs, role_of
from gangsched.why.wording import listed


def late_roles(manifest: Raw | None) -> tuple[list[str], str]:
    """The roles that are created later, and the field that says so."""
    if dig(manifest, "spec", "launcherCreationPolicy") == "WaitForWorkersReady":
        return ["launcher"], "spec.launcherCreationPolicy"
    tasks = items_at(manifest, "spec", "tasks")
    return [text_at(task, "name") for task in tasks if dig(task, "dependsOn", "name")], "spec.tasks[].dependsOn"


def deadlock(jobs: Jobs, job: Job, manifest: Raw | None) -> str:
    """A sentence if the gang's minimum needs a role that is created later; '' if the gang can start without it."""
    roles, field = late_roles(manifest)
    if not roles or len(job.groups) != 1 or jobs.ignores_minimum((group := job.groups[0]).key):
        return ""
    first = [pod for pod in (*job.pods, *jobs.view.succeeded(group.key)) if role_of(pod) not in roles]
    if len(first) >= group.required and not jobs.missing_tasks(group, first):
        return ""
    return (
        f"Its gang never forms: with {field}, {listed(roles)} is created only after the other pods run, and they"
        " wait for it. Remove that field, or leave that role out of the minimum."
    )
