"""Small job tables, replayed on the job-level path and on the engine."""

from gangsched import replay_trace

FAIR_PRESETS = ["drf", "hdrf", "fairshare", "proportion"]


def job(name, team, gpus, submit=0, duration=100, **more):
    """A gang whose pods each request one GPU."""
    return {"name": name, "queue": team, "submit": submit, "duration": duration, "gpus": gpus, "pods": gpus, **more}


def starts(jobs, nodes, queues=None, **options):
    """Return the second at which each job first starts, or None. Both paths must agree."""

    def on_path(full_engine):
        run = replay_trace(jobs, nodes, queues=queues, full_engine=full_engine, quiet=True, **options)
        return {each["name"]: each["placed"] for each in run.whole_jobs}

    found = on_path(full_engine=False)
    assert found == on_path(full_engine=True)
    return found
