"""``replay --why`` covers the waits after a job's first start, and all pods of a workload without a gang."""

import pytest

from tests.scheduler.cli.command import gangsched, gangsched_json
from tests.scheduler.replay.traces import add, delete, group, node, pod, write

NODE = add(0, node("n1", "1"))
GANG = [add(0, group("g", 1)), add(0, pod("g-0", in_group="g", duration="100s"))]
URGENT = [add(at, pod(f"urgent-{at}", duration="10s", priority=9)) for at in (5, 40)]


def asked(tmp_path, events, name):
    trace = write(tmp_path / "trace.jsonl", [NODE, *events])
    arguments = "replay", trace, "--retry", "on-release", "--evicted", "resume", "--causes", "--why", name
    (wait,) = gangsched_json(*arguments)["why"]
    return wait, gangsched(*arguments).stdout


def causes(wait):
    assert all(sum(each["coarse"].values()) == each["seconds"] for each in wait["causes"])
    return {each["cause"]: each["seconds"] for each in wait["causes"]}


@pytest.mark.quick(only=["job2-a"])
@pytest.mark.parametrize(("job", "name"), [(GANG, "g"), (GANG, "g-0"), ([add(0, pod("a", duration="100s"))], "a")])
def test_the_waits_after_two_preemptions_add_up(tmp_path, job, name):
    wait, text = asked(tmp_path, [*job, *URGENT], name)
    assert (wait["waitSeconds"], wait["causes"]) == (0, [])
    assert causes(wait["queuedAgain"]) == {"capacity": 20}
    assert "Later, it was queued again for 20s (started)" in text


@pytest.mark.parametrize("is_replaced", [True, False])
def test_the_time_without_a_member_counts_only_if_another_comes(tmp_path, is_replaced):
    first, second, third = (pod(f"g-{at}", "100m", "g", duration="50s") for at in range(3))
    events = [add(0, group("g", 2)), add(0, first), add(0, second), delete(5, "Pod", "g-1")]
    wait, _ = asked(tmp_path, events + [add(12, third)] * is_replaced, "g")
    assert causes(wait["queuedAgain"]) == {"quorum": 7} if is_replaced else "queuedAgain" not in wait


def test_a_job_without_a_gang_waits_until_its_last_pod_starts(tmp_path):
    metadata = {"annotations": {"gangsched.dev/duration": "10s"}}
    template = {"metadata": metadata, "spec": pod("any")["spec"] | {"restartPolicy": "Never"}}
    spec = {"parallelism": 2, "completions": 4, "template": template}
    job = {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "train"}, "spec": spec}
    wait, text = asked(tmp_path, [add(0, job)], "train")
    assert causes(wait) == {"capacity": 30}
    assert "The pods of train waited 30s (started)" in text


def test_a_job_that_arrives_with_the_last_event_has_a_cause(tmp_path):
    wait, text = asked(tmp_path, [add(3, pod("wide", "2"))], "wide")
    assert causes(wait) == {"pod-too-large": 0}
    assert "pod-too-large" in text.partition("wide waited 0s (still waiting)")[2]
