"""Results whose figures are given, for the tests of how they are shown. Nothing is replayed."""

from gangsched.experiments.judging.cheapest import Candidate, Choice
from gangsched.experiments.judging.figures import Figures, Measured
from gangsched.experiments.judging.goals import parse_goals
from gangsched.experiments.judging.outcome import Outcome
from gangsched.experiments.old_folders import Part, recount
from gangsched.experiments.run import Run

GPU = "nvidia.com/gpu"


def job(name, created, placed, finished=None, **columns):
    """A row of ``Replay.jobs``. By default it has one pod of 8 GPUs, on the node n1."""
    wait = None if placed is None else placed - created
    times = dict(created=created, placed=placed, finished=finished, wait=wait, queued=wait, duration=None)
    row = dict(job=name, name=name, root=name, queue="a", pods=1, minimum=1, gpus=8, cpus=0, node="n1", deleted=None)
    return row | times | {"completion": None if finished is None else finished - created} | columns


def run(name, *jobs, end=300, options=None, shares=(), bins=(), **summary):
    pods = [
        {key: row[key] for key in ("job", "root", "node", "created", "finished", "deleted")}
        | dict(pod=f"{row['job']}-{at}", bound=row["placed"], gpus=row["gpus"] and row["gpus"] / row["pods"])
        for row in jobs
        for at in range(row["pods"] or 0)
    ]
    known = dict(end_seconds=end, gpu_utilisation=None, utilisation={}, decisions_hash="abc", trace={})
    whole = recount([Part(row, [pod for pod in pods if pod["job"] == row["job"]]) for row in jobs], known | summary)
    return Run(
        name, options or {}, known | summary, list(jobs), pods, list(shares), whole_rows=whole, cause_bins=list(bins)
    )


def split(evicted=0, **hours):
    """The causes of a summary, from the job hours of each. The jobs want two idle GPUs each."""
    return {
        cause: dict(job_seconds=3600 * each, idle_gpu_seconds=7200 * each, after_eviction_seconds=3600 * evicted)
        for cause, each in hours.items()
    }


def figures(by=None, **metrics):
    """The same on each of three days, so that any difference between two of them is clear."""

    def measured(stopped=0, **own):
        own = {"jobs": 1, "never_placed": 0} | own
        return Measured(own, stopped, {name: dict.fromkeys(range(3), value) for name, value in own.items()})

    return Figures(measured(**metrics), {value: measured(**own) for value, own in (by or {}).items()}, days=3)


def outcome(*runs, by=None, require=(), seeds=0):
    """The runs are named a, b, c and so on. Each resample repeats its run."""
    return Outcome("abcdef"[: len(runs)], runs, [[each] * seeds for each in runs], by, parse_goals(require))


def setting(*added, base="1x8gpu", policy="fifo", trace="t", load=1, resamples=(), failed=False, **metrics):
    labels = dict(trace=trace, policy=policy, nodes=" + ".join([base or "", *added]).strip() or None, load=load)
    on_trace = None if failed else figures(**metrics)
    return Candidate(labels=labels, base=base, added=added, on_trace=on_trace, resamples=resamples)


def choice(*settings, require="queued_max<=1m", by=None):
    return Choice(settings, parse_goals(require), by)


def texts(items):
    """Of matplotlib's labels."""
    return [each.get_text() for each in items]
