"""A comparison of two sets of Queues says if the policy does not read the field in which they differ."""

import json
from pathlib import Path

import pytest

from gangsched import compare, replay_trace, sweep
from tests.queue_histories import volcano_queue
from tests.scheduler.why.manifests import conf

JOBS = [{"submit": 0, "duration": 600, "gpus": 4, "queue": queue} for queue in "aaaabbbb"]
WEIGHTS = (
    "the runs differ in spec.weight of 1 queue (b), but their policy does not read that field, so it changes no "
    "decision; to see its effect, compare under a policy such as drf"
)


def files(**changed):
    """Write two Queue files, which differ in the ``changed`` fields of queue b."""
    for name, spec in (("now.json", {}), ("new.json", changed)):
        queues = [volcano_queue("a"), volcano_queue("b", **spec)]
        Path(name).write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": queues}))


def compared(policy, **options):
    policies = {name: {"policy": policy, "queues": f"{name}.json", **options} for name in ("now", "new")}
    return compare(JOBS, "2x8gpu", policies=policies, quiet=True)


def remarks(result):
    return [text for text in result.not_judged if text.startswith("the runs differ in")]


def starts(result):
    return [[job["placed"] for job in run.whole_rows] for run in result.runs]


@pytest.mark.parametrize("full_engine", [False, True])
@pytest.mark.parametrize("policy", ["kube", "fifo", "easy"])
def test_new_weights_are_not_judged_by_a_policy_without_fair_sharing(policy, full_engine):
    files(weight=3)
    result = compared(policy, full_engine=full_engine)
    assert remarks(result) == [WEIGHTS]
    assert result.table[0]["decisions_hash"] == result.table[1]["decisions_hash"]


HEAVY_PATH = {"annotations": {"volcano.sh/hierarchy": "root/b", "volcano.sh/hierarchy-weights": "1/3"}}


@pytest.mark.quick(only=["changed1-spec.priority-proportion"])
@pytest.mark.parametrize(
    ("changed", "field", "advised"),
    [
        (volcano_queue("b", weight=3), "spec.weight", "drf"),
        (volcano_queue("b", priority=5), "spec.priority", "proportion"),
        (volcano_queue("b", parent="lab"), "spec.parent", "hdrf"),
        (volcano_queue("b") | {"metadata": {"name": "b", **HEAVY_PATH}}, "the annotation volcano.sh/hierarchy", "hdrf"),
    ],
)
def test_the_advised_policy_reads_the_field(changed, field, advised):
    def under(policy):
        jobs = [{"submit": 0, "duration": 600, "gpus": 1, "queue": queue} for queue in "abc" * 8]
        others = [volcano_queue("lab"), volcano_queue("a", parent="lab"), volcano_queue("c")]
        queues = {"now": [*others, volcano_queue("b")], "new": [*others, changed]}
        policies = {name: {"policy": policy, "queues": each} for name, each in queues.items()}
        return compare(jobs, "1x8gpu", policies=policies, quiet=True)

    (remark,) = remarks(under("fifo"))
    assert remark.startswith(f"the runs differ in {field} of 1 queue (b)")
    assert remark.endswith(f"such as {advised}")
    result = under(advised)
    now, new = starts(result)
    assert now != new
    assert remarks(result) == []


def test_volcano_reads_weights_only_with_proportion():
    files(weight=3)
    assert remarks(compared("volcano")) == []
    assert remarks(compared(None, config=conf(second="predicates"))) == [WEIGHTS]


def test_a_baseline_may_ignore_the_weights_that_another_policy_reads():
    files(weight=3)
    for policies in (["fifo+queues=new.json", "drf+queues=new.json"], ["fifo+queues=now.json", "drf+queues=new.json"]):
        assert compare(JOBS, "2x8gpu", policies=policies, quiet=True).not_judged == []


def test_run_folders_say_it_too():
    files(weight=3)
    for name in ("now", "new"):
        replay_trace(JOBS, "2x8gpu", policy="fifo", queues=f"{name}.json", out=name, quiet=True)
    assert remarks(compare(runs=["now", "new"], quiet=True)) == [WEIGHTS]


@pytest.mark.usefixtures("sweeps_without_workers")
def test_a_sweep_says_it_also_from_its_cache():
    files(weight=3)
    policies = ["fifo+queues=now.json", "fifo+queues=new.json"]
    for reused in (0, 2):
        result = sweep({"rows": JOBS}, "2x8gpu", policies=policies, processes=1, cache="cache", quiet=True)
        assert (result.reused, remarks(result)) == (reused, [WEIGHTS])
