"""Which jobs the times of a verdict cover: under ``until``, and beside cancelled or oversized jobs."""

import json
import re

import pytest

from gangsched import compare, replay_trace, sweep
from gangsched.experiments.judging.coverage import Coverage, coverage_of
from gangsched.experiments.judging.figures import Figures, Measured, Unserved
from tests.queue_histories import volcano_queue
from tests.scheduler.experiments.traces import DAY

pytestmark = pytest.mark.usefixtures("sweeps_without_workers")


def job(name, submit, duration, gpus=4, **more):
    return dict(name=name, submit=submit, duration=duration, gpus=gpus, **more)


def verdict(result):
    return result.finding["sentences"][0].removeprefix("In this one replay, ")


def change(result):
    return re.search(r"^  change +(.*)", result.text(), re.MULTILINE)[1].split()


# --- a replay that until stops ----------------------------------------------------------------------------------------

BURST = [job("first", 0, 100), job("long", 1, 1000), *(job(f"short-{at}", 2, 10) for at in range(5))]
LATE = [job("busy", 2000, 100), job("slow", 2001, 1000), job("a", 2002, 10, gpus=2), job("b", 2002, 10, gpus=2)]
STOPPED = dict(trace=BURST + LATE, nodes="1x4gpu", until=2105, quiet=True)
"""At the stop, ``a`` and ``b`` wait under fifo, and ``slow`` waits under sjf."""


@pytest.mark.parametrize(
    "policies, expected",
    [
        (["fifo", "sjf"], "sjf cuts the mean time queued against fifo, and 1 fewer job still waits at the stop"),
        (["sjf", "fifo"], "fifo raises the mean time queued against sjf, and 1 more job still waits at the stop"),
    ],
)
def test_a_stopped_replay_is_judged_by_the_waits_up_to_the_stop(policies, expected):
    result = compare(policies=policies, **STOPPED)
    assert verdict(result).startswith(expected)
    assert "never start" not in result.text()


def test_the_jobs_that_wait_at_the_stop_do_not_turn_the_verdict():
    late = [job("busy", 2000, 100), job("a", 2001, 900, gpus=2), job("b", 2001, 900, gpus=2), job("quick", 2002, 10)]
    stopped = STOPPED | {"trace": BURST + late}
    cuts, raises = (verdict(compare(policies=each, **stopped)) for each in (["fifo", "sjf"], ["sjf", "fifo"]))
    assert cuts.startswith("sjf cuts the mean time queued against fifo, but 1 more job still waits at the stop")
    assert raises.startswith("fifo raises the mean time queued against sjf, but 1 fewer job still waits at the stop")


def test_run_folders_and_finished_replays_get_the_same_verdict_at_the_stop():
    replays = {policy: replay_trace(policy=policy, out=policy, **STOPPED) for policy in ("fifo", "sjf")}
    expected = verdict(compare(policies=["fifo", "sjf"], **STOPPED))
    assert verdict(compare(runs=replays)) == verdict(compare(runs=["fifo", "sjf"])) == expected


def test_evicted_jobs_explain_why_more_jobs_wait_although_fewer_were_never_placed():
    jobs = [job("a", 0, 5000, gpus=2), job("b", 0, 5000, gpus=2), job("quick", 10, 1000)]
    result = compare(jobs, "1x4gpu", policies=["fifo", "srtf"], until=500, quiet=True)
    assert [run["never_placed"] for run in result.table] == [1, 0]
    assert "1 more job still waits at the stop" in verdict(result)
    assert '"never placed" does not count: 0 under fifo and 2 under srtf.' in " ".join(result.finding["sentences"])


def test_goals_still_count_a_job_that_waits_at_the_stop():
    assert not compare(policies=["fifo", "sjf"], require="queued_mean<=1x", **STOPPED).goals_met
    passed = compare(policies=["fifo", "sjf"], require="evictions<=0", **STOPPED)
    assert "but 1 other job still waits at the stop" in verdict(passed)


@pytest.mark.parametrize(
    "until, expected",
    [
        (2050, "proportion cuts the mean time queued against fifo, but 1 more job still waits at the stop"),
        (DAY, "proportion serves fewer jobs than fifo."),
    ],
)
def test_a_refused_job_is_in_the_verdict_whether_or_not_until_stops_the_replay(until, expected):
    jobs = [job("refused", 0, 1500, queue="small"), *(job(f"j{at}", 1, 10, gpus=1, queue="big") for at in range(9))]
    jobs.append(job("last", 2000, 100, gpus=1, queue="big"))
    small = volcano_queue("small")
    small.setdefault("spec", {})["capability"] = {"nvidia.com/gpu": 2}
    options = dict(queues=[small, volcano_queue("big")], until=until, quiet=True)
    assert verdict(compare(jobs, "1x4gpu", policies=["fifo", "proportion"], **options)).startswith(expected)


def figures(*unserved, stop=None):
    metrics = {"jobs": 9, "never_placed": sum(not each.is_stopped for each in unserved)}
    return Figures(Measured(metrics, len(unserved) - metrics["never_placed"], unserved_jobs=unserved, stop=stop), {})


A, B = (Unserved(name, name, is_stopped=False, is_waiting=True) for name in "ab")
EVICTED = Unserved("e", "e", is_stopped=True, is_waiting=True)


@pytest.mark.parametrize(
    "runs, resamples, expected",
    [
        ([figures(A, stop=5), figures(B, stop=5)], [], Coverage(is_at_stop=True)),
        ([figures(A, stop=5), figures()], [], Coverage(is_at_stop=True)),
        ([figures(A, stop=5), figures(B, stop=6)], [], Coverage()),
        ([figures(A, stop=5), figures(B)], [], Coverage()),
        ([figures(A, stop=5)] * 2, [], Coverage(is_at_stop=True, only_served=True)),
        ([figures(A, stop=5)] * 2, [figures(A, stop=5), figures(A, B, stop=5)], Coverage(is_at_stop=True)),
        ([figures(EVICTED, stop=5)] * 2, [], Coverage(is_at_stop=True)),
        ([figures(A), figures(A, B)], [], Coverage()),
        ([figures(A)], [], Coverage()),
    ],
)
def test_waits_are_compared_only_if_they_end_together(runs, resamples, expected):
    assert coverage_of(runs, [[each] for each in resamples]) == expected


# --- a job that is larger than the cluster ----------------------------------------------------------------------------

DAYS = [
    each | {"submit": day * DAY + each["submit"], "name": f"{each['name']}-{day}"} for day in range(5) for each in BURST
]
HUGE = job("huge", 5, 10, gpus=16)


@pytest.mark.quick(only=["346840"])
@pytest.mark.parametrize("until", [None, 4 * DAY + 1240])
def test_an_oversized_job_changes_neither_the_verdict_nor_the_times(until):
    last = job("last", 4 * DAY + 1100, 5000, gpus=0)
    options = dict(nodes="1x4gpu", policies=["fifo", "sjf"], seeds=2, resample="days", until=until, quiet=True)
    plain, skewed = (compare([*DAYS, last, *more], **options) for more in ([], [HUGE]))
    assert plain.finding["winner"] == skewed.finding["winner"] == "sjf"
    assert change(skewed) == change(plain)
    assert skewed.finding["sentences"][1] == plain.finding["sentences"][1]
    assert "so the times cover only the jobs that each run serves." in " ".join(skewed.finding["sentences"])
    assert skewed.table[0]["queued_mean"] > 5 * plain.table[0]["queued_mean"], "the JSON keeps the replay's figure"


def test_a_middle_size_does_not_reverse_the_effect_of_a_cluster_that_serves_the_large_jobs():
    jobs = [job(f"small-{at}", at * 7200 + at % 5 * 60, 3000 + at % 7 * 900) for at in range(84)]
    jobs += [job(f"large-{at}", 1000 + at * DAY, 30000 + at * 500, gpus=16) for at in range(7)]

    def effect_of_largest(*clusters):
        result = sweep(jobs, clusters, policies=["fifo"], seeds=4, resample="days", quiet=True)
        return [each for each in result.effects if each["metric"] == "queued_mean"][-1]

    alone = effect_of_largest("1x4gpu", "4x4gpu")
    beside_middle_size = effect_of_largest("1x4gpu", "2x4gpu", "4x4gpu")
    assert alone["direction"] == beside_middle_size["direction"] == "less"
    assert alone["on_trace"] == beside_middle_size["on_trace"]


def test_a_queue_without_a_served_job_keeps_its_effects_but_gets_no_direction():
    jobs = [*(each | {"queue": "a"} for each in DAYS), HUGE | {"queue": "b"}]
    result = compare(jobs, "1x4gpu", policies=["fifo", "sjf"], seeds=2, by="queue", quiet=True)
    directions = {each["value"]: each["direction"] for each in result.effects if each["metric"] == "queued_mean"}
    assert directions == {None: "less", "a": "less", "b": None}


def test_a_queue_does_not_lose_because_a_third_run_serves_its_large_job():
    jobs = [job("busy", 0, 1000, queue="a"), job("small", 0, 10, gpus=0, queue="b")]
    jobs += [job("large", 1, 10, gpus=8, queue="b"), job("late", 5000, 10, queue="a")]
    result = compare(jobs, "1x4gpu", policies=["fifo", "sjf", "fifo+nodes=2x4gpu"], quiet=True)
    assert "fifo+nodes=2x4gpu serves more jobs than fifo." in verdict(result)
    assert "grows" not in result.text()


def test_a_queue_that_waits_longer_in_all_still_loses_beside_a_newly_served_job():
    jobs = [job("large", 0, 1000, gpus=8, queue="b"), *(job(f"j{at}", 1, 10, gpus=1, queue="b") for at in range(4))]
    jobs.append(job("other", 0, 10, gpus=0, queue="a"))
    result = compare(jobs, "1x4gpu", policies=["fifo", "sjf", "fifo+nodes=2x4gpu"], quiet=True)
    assert 'serves more jobs than fifo, but the mean time queued of queue "b" grows' in verdict(result)


def test_a_sweep_leaves_the_oversized_job_out_too_and_so_does_its_cache():
    def swept(jobs):
        return sweep(jobs, "1x4gpu", policies=["fifo", "sjf"], seeds=2, resample="days", cache="cache", quiet=True)

    def effect(result):
        return next(each for each in result.effects if each["metric"] == "queued_mean")

    plain, fresh, cached = swept(DAYS), swept([*DAYS, HUGE]), swept([*DAYS, HUGE])
    assert effect(plain)["direction"] == "less"
    assert effect(plain) == effect(fresh) == effect(cached)
    assert (cached.reused, cached.text()) == (4, fresh.text())
    assert fresh.text().splitlines()[1].split()[:4] == plain.text().splitlines()[1].split()[:4]
    assert "the times cover only the jobs that each run serves" in " ".join(fresh.text().split())


# --- jobs that are deleted while they wait ----------------------------------------------------------------------------


def events(jobs, **deleted_at):
    """An event trace with a pod for each job."""

    def pod(name, duration, gpus):
        container = {"name": "c", "image": "i", "resources": {"limits": {"nvidia.com/gpu": gpus}}}
        metadata = {"name": name, "annotations": {"gangsched.dev/duration": f"{duration}s"}}
        return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": {"containers": [container]}}

    lines = [{"t": each["submit"], "add": pod(each["name"], each["duration"], each["gpus"])} for each in jobs]
    lines += [{"t": time, "delete": f"pod/{name}"} for name, time in deleted_at.items()]
    return [{"gangsched_trace": 1}, *sorted(lines, key=lambda line: line["t"])]


IMPATIENT = [*BURST, job("gone", 3, 5), job("ever", 3, 5000)]
CANCELLED = dict(gone=500, ever=50)
"""``gone`` has run by then under sjf, and still waits under fifo. ``ever`` starts in neither."""


@pytest.mark.parametrize(
    "policies, expected",
    [
        (["fifo", "sjf"], "sjf cuts the mean time queued against fifo, and 1 fewer job is deleted before it starts."),
        (["sjf", "fifo"], "fifo raises the mean time queued against sjf, and 1 more job is deleted before it starts."),
    ],
)
def test_a_cancelled_job_is_judged_by_its_wait_up_to_the_deletion(policies, expected):
    result = compare(events(IMPATIENT, **CANCELLED), "1x4gpu", policies=policies, quiet=True)
    assert verdict(result) == expected
    before, after = (run["queued_mean"] for run in result.table)
    assert change(result) == [f"{after / before - 1:+.0%}"]
    text = " ".join(result.finding["sentences"])
    assert "1 job is deleted before it starts (ever). The times count each wait up to the deletion." in text
    assert "skews" not in text


def test_a_job_that_a_lower_mean_starves_until_its_deletion_leads_the_losses():
    result = compare(events(BURST, long=120), "1x4gpu", policies=["fifo", "sjf"], quiet=True)
    assert "but 1 more job is deleted before it starts" in verdict(result).partition(". ")[0]


def test_an_oversized_job_is_left_out_while_the_cancelled_ones_count():
    options = dict(nodes="1x4gpu", policies=["fifo", "sjf"], quiet=True)
    plain, skewed = (compare(events(IMPATIENT + more, **CANCELLED), **options) for more in ([], [HUGE]))
    assert skewed.finding["sentences"][:2] == plain.finding["sentences"][:2]
    covered = "1 job never starts (huge), so the times cover only the jobs that are served or deleted."
    assert covered in " ".join(skewed.finding["sentences"])


def test_a_sweep_s_cache_keeps_the_times_with_the_cancelled_jobs():
    run = compare(events([*IMPATIENT, HUGE], **CANCELLED), "1x4gpu", policies=["fifo"], quiet=True).runs[0]
    fresh = Figures.of(run, None, with_days=True)
    assert fresh.whole.with_cancelled["jobs"] == len(IMPATIENT)
    assert Figures.from_document(json.loads(json.dumps(fresh.document()))).whole == fresh.whole


def test_goals_still_count_a_cancelled_job():
    options = dict(policies=["sjf", "fifo"], require="queued_mean<=100x", quiet=True)
    assert not compare(events(IMPATIENT, **CANCELLED), "1x4gpu", **options).goals_met


# --- the size that a sweep rejects for such jobs alone ----------------------------------------------------------------

SIZES = dict(nodes=["1x4gpu", "2x4gpu"], policies=["fifo"], price={"gpu": 1}, quiet=True)
PAIR = [job("a", 0, 100), job("b", 10, 100)]


def test_a_stopped_sweep_names_the_cheaper_size_and_its_advice_chooses_that_size():
    stopped = sweep(PAIR, require="queued_max<=1h", until=50, **SIZES)
    assert stopped.cheapest["nodes"] == "2x4gpu"
    assert stopped.verdict[0].endswith(
        "A cheaper setting within the limit is 1x4gpu: 24 a day. It misses only because 1 job still waits at the stop "
        "(b). A job that still waits may start much later or never, so sweep again without --until."
    )
    assert sweep(PAIR, require="queued_max<=1h", **SIZES).cheapest["nodes"] == "1x4gpu"


@pytest.mark.parametrize("small, wide", [(0, 3), (12, 6)])
def test_a_sweep_offers_no_size_on_which_many_jobs_are_cancelled(small, wide):
    jobs = [job(f"j{at}", 100 * at, 10, gpus=8 if at < wide else 1) for at in range(small + wide)]
    trace = events(jobs, **{each["name"]: each["submit"] + 50 for each in jobs[:wide]})
    result = sweep({"t": trace}, require="queued_max<=1h", **SIZES | {"nodes": ["1x4gpu", "1x8gpu"]})
    assert result.cheapest["nodes"] == "1x8gpu"
    assert "1x4gpu" not in " ".join(result.verdict)


def test_one_job_that_waits_at_the_stop_hides_no_clear_gain():
    jobs = []
    for day in range(7):
        start, batch, prod = day * DAY, dict(queue="batch", priority=0), dict(queue="prod", priority=100)
        jobs += [
            job(f"long{day}", start + 100, 14_400 + 50 * day, **batch),
            job(f"a{day}", start + 10_800, 1800, **prod),
        ]
        jobs += [job(f"b{day}", start + 12_700, 600, **prod), job(f"late{day}", start + 12_800, 600, **batch)]
    policies = ["fifo", "fifo+Priority+DefaultPreemption"]
    result = compare(jobs, "1x4gpu", policies=policies, seeds=8, until=6.25 * DAY, quiet=True)
    assert 'of queue "prod" clearly falls' in verdict(result)


def test_among_many_runs_a_worse_one_keeps_its_count_of_cancelled_jobs():
    jobs = [job("wide", 0, 10, gpus=8), job("small", 20, 10)]
    policies = ["fifo", "sjf", "easy", "drf", "strict-fifo", "fifo+nodes=2x4gpu"]
    result = compare(events(jobs, wide=5000), "1x8gpu", policies=policies, quiet=True)
    assert "more jobs are deleted before they start" in verdict(result)


def test_a_sweep_without_a_winner_names_the_size_that_only_cancelled_jobs_miss():
    trace = events([*PAIR, job("c", 20, 100)], c=30)
    assert sweep({"t": trace}, require="queued_max<=1h", **SIZES).verdict == [
        "No setting meets queued_max<=1h. The cheapest setting within the limit is 1x4gpu: 24 a day. "
        "It misses only because 1 job is deleted before it starts (c)."
    ]


@pytest.mark.parametrize(
    "jobs, options",
    [
        (PAIR, dict(require="queued_max<=30s", until=50)),
        (PAIR, dict(require=["queued_max<=1h", "never_placed<=0"], until=50)),
        ([job("a", 0, 10), job("wide", 20, 10, gpus=8)], dict(require="queued_max<=1h")),
    ],
)
def test_a_sweep_offers_no_size_that_misses_a_limit_or_never_starts_a_job(jobs, options):
    result = sweep(jobs, **options, **SIZES)
    assert result.cheapest["nodes"] == "2x4gpu"
    assert "1x4gpu" not in result.verdict[0]
