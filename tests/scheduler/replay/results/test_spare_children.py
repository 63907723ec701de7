"""A tree fails only when its other children can no longer reach its minimum, and ends with none of them alone."""

import pytest

from gangsched import Engine, replay_trace
from gangsched_framework.durations import SECOND
from tests.scheduler.host.running import at, lasting, started
from tests.scheduler.replay.traces import composite, group, node, pod

ROOT = "compositepodgroup/default/r"


def workload(*minimums):
    leaves = [{"name": f"of-{each}", "schedulingPolicy": {"gang": {"minCount": each}}} for each in minimums]
    root = {"name": "root", "schedulingPolicy": {"gang": {"minGroupCount": 1}}, "podGroupTemplates": leaves}
    spec = {"compositePodGroupTemplates": [root]}
    return {"apiVersion": "scheduling.k8s.io/v1beta1", "kind": "Workload", "metadata": {"name": "w"}, "spec": spec}


def child_job(name, parent, seconds=0, pods=1, **spec):
    """A gang Job below ``parent``. ``workload`` has its template."""
    links = {"workload-name": "w", "group-template-name": f"of-{pods}", "parent-compositepodgroup": parent}
    meta = {"name": name, "annotations": {f"scheduling.k8s.io/{key}": text for key, text in links.items()}}
    template = {"metadata": lasting(seconds) if seconds else {}, "spec": pod("")["spec"] | {"restartPolicy": "Never"}}
    spec = {"parallelism": pods, "completions": pods, "template": template, **spec}
    return {"apiVersion": "batch/v1", "kind": "Job", "metadata": meta, "spec": spec}


def failing(name, second, parent="r"):
    return child_job(name, parent, activeDeadlineSeconds=second)


def tree_after(*objects, later=(), **options):
    events = [{"gangsched_trace": 1}, {"t": 0, "add": [node("n"), workload(1, 2), *objects]}, *later]
    run = replay_trace(events, quiet=True, **options)
    (row,) = (each for each in run.whole_jobs if each["name"] == "r")
    return row["outcome"], row["ended"], run.summary["failed"]


@pytest.mark.parametrize(
    ("minimum", "deadlines", "end"),
    [
        (1, [30], ("succeeded", 100, 0)),
        (1, [130], ("succeeded", 130, 0)),
        (1, [30, 60], ("succeeded", 100, 0)),
        (2, [30], ("failed", 30, 1)),
        (2, [30, 60], ("failed", 60, 1)),
        (2, [130, 160], ("failed", 160, 1)),
    ],
)
def test_a_tree_fails_with_the_last_child_that_it_needs(minimum, deadlines, end):
    others = [failing(f"j{second}", second) for second in deadlines]
    assert tree_after(composite("r", minimum), child_job("ok", "r", 100), *others) == end


@pytest.mark.parametrize(("minimum", "end"), [(1, ("succeeded", 100, 0)), (2, ("failed", 30, 1))])
def test_a_failure_takes_its_parent_along(minimum, end):
    below = composite("mid", 2, "r"), failing("a", 30, "mid"), child_job("b", "mid", 50)
    assert tree_after(composite("r", minimum), child_job("ok", "r", 100), *below) == end


def root_of(minimum, is_timed=True):
    root = composite("r", minimum)
    root["metadata"] |= lasting(100) if is_timed else {}
    return root


@pytest.mark.parametrize(
    "spare", [[failing("a", 30)], [group("g", 1, "r"), pod("p", "1", "g", activeDeadlineSeconds=30)]]
)
def test_a_tree_that_runs_as_a_whole_keeps_its_progress_and_goes_on_at_half_its_rate(spare):
    assert tree_after(root_of(1), child_job("ok", "r"), *spare) == ("succeeded", 170, 0)


@pytest.mark.parametrize("again", [[], [{"t": 50, "add": child_job("a", "r")}]])
def test_a_failed_job_that_is_deleted_slows_its_tree_no_more(again):
    later = [{"t": 50, "delete": "job/a"}, *again]
    assert tree_after(root_of(1), child_job("ok", "r"), failing("a", 30), later=later) == ("succeeded", 110, 0)


def test_a_new_tree_of_the_name_does_not_inherit_failed_pods():
    engine = at(started(node("n"), workload(1), root_of(1), failing("a", 30), failing("b", 40)), 50)
    engine.apply(root_of(1), child_job("ok", "r"))
    assert at(engine, 50).api_server.progress.next_due() == 150 * SECOND


def with_failed_spare(is_timed, minimum=1, *others):
    jobs = [child_job(name, "r", 0 if is_timed else 100) for name in ("ok", *others)]
    return root_of(minimum, is_timed), *jobs, failing("a", 30)


@pytest.mark.parametrize("is_timed", [False, True])
def test_a_tree_fails_once_when_an_edit_makes_it_need_a_failed_child(is_timed):
    raised = [{"t": 50, "update": root_of(2, is_timed)}]
    assert tree_after(*with_failed_spare(is_timed), later=raised) == ("failed", 50, 1)
    assert tree_after(*with_failed_spare(is_timed), failing("b", 20), later=raised) == ("failed", 50, 1)
    deleted = [{"t": 50, "delete": "job/other"}]
    assert tree_after(*with_failed_spare(is_timed, 2, "other"), later=deleted) == ("failed", 50, 1)


@pytest.mark.parametrize("order", [1, -1])
@pytest.mark.parametrize(("is_timed", "end"), [(False, 100), (True, 140)])
def test_a_new_child_may_come_with_the_raised_minimum(is_timed, end, order):
    later = [{"t": 50, "update": root_of(2, is_timed)}, {"t": 50, "add": child_job("new", "r", 0 if is_timed else 9)}]
    assert tree_after(*with_failed_spare(is_timed), later=later[::order]) == ("succeeded", end, 0)


@pytest.mark.parametrize("has_new_child", [False, True])
@pytest.mark.parametrize("go_on", [lambda engine: at(engine, 60), lambda engine: engine.advance(10), Engine.run])
def test_an_engine_judges_the_edits_of_an_instant_together(has_new_child, go_on, tmp_path):
    engine = at(started(node("n"), workload(1), with_failed_spare(True)), 50).fork()
    engine.apply(root_of(2))
    engine.run_ready()
    engine.save(tmp_path / "saved")
    engine = Engine.load(tmp_path / "saved")
    record = record_of_root(engine)
    if has_new_child:
        engine.apply(child_job("new", "r"))
    go_on(engine)
    assert record.time_of("failed") == (None if has_new_child else 50 * SECOND)
    assert has_new_child or not engine.cluster.pods


def test_a_tree_whose_failed_child_has_returned_waits_for_further_children():
    later = [{"t": 40, "delete": "job/a"}, {"t": 40, "add": child_job("a", "r", 60)}]
    later += [{"t": 45, "update": root_of(3, False)}, {"t": 60, "add": child_job("new", "r", 9)}]
    assert tree_after(*with_failed_spare(False), later=later) == ("succeeded", 100, 0)


def test_a_tree_that_has_succeeded_ignores_a_raised_minimum():
    later = [{"t": 150, "update": root_of(2, False)}]
    assert tree_after(*with_failed_spare(False), later=later) == ("succeeded", 100, 0)


def test_a_child_whose_pods_come_later_can_still_do_the_work():
    later = [{"t": 50, "add": pod("p", "1", "g", "100s")}]
    assert tree_after(composite("r", 1), failing("a", 30), group("g", 1, "r"), later=later) == ("succeeded", 150, 0)


@pytest.mark.parametrize(("urgent", "end"), [(1, ("succeeded", 100, 0)), (2, ("failed", 31, 1))])
def test_victims_that_do_not_return(urgent, end):
    leaves = group("g", 1, "r"), group("h", 1, "r"), pod("p", "2", "g", "100s"), pod("q", "2", "h", "100s")
    later = [{"t": 30 + number, "add": pod(f"u{number}", "2", priority=9)} for number in range(urgent)]
    assert tree_after(composite("r", 1), *leaves, later=later, evicted="lost") == end


def test_a_failed_child_that_gets_a_new_pod_counts_again():
    leaves = group("g", 1, "r"), pod("p", "1", "g", activeDeadlineSeconds=10), failing("a", 30)
    later = [{"t": 20, "add": pod("again", "1", "g", "100s")}]
    assert tree_after(composite("r", 1), *leaves, later=later) == ("succeeded", 120, 0)


def test_a_child_that_has_succeeded_and_is_gone_still_counts():
    children = child_job("early", "r", 10), child_job("ok", "r", 100), failing("a", 30)
    later = [{"t": 20, "delete": "job/early"}]
    assert tree_after(composite("r", 2), *children, later=later) == ("succeeded", 100, 0)


def record_of_root(engine):
    return engine.api_server.job_records.member(ROOT).job


def test_the_success_policy_of_one_job_does_not_end_its_tree():
    policy = {"completionMode": "Indexed", "successPolicy": {"rules": [{"succeededCount": 1}]}}
    jobs = child_job("a", "r", pods=2, **policy), child_job("ok", "r", 100)
    engine = at(started(node("n"), workload(1, 2), composite("r", 2), jobs), 30)
    record = record_of_root(engine)
    engine.finish("pod/a-0-00000")
    assert (engine.job_state("job/a"), record.end) == ("complete", None)
    at(engine, 100)
    assert record.time_of("succeeded") == 100 * SECOND


def test_a_fork_knows_which_children_have_failed():
    leaves = group("g", 1, "r"), pod("p", "1", "g", activeDeadlineSeconds=10), failing("a", 30)
    engine = at(started(node("n"), workload(1), composite("r", 1), leaves), 20).fork()
    record = record_of_root(engine)
    at(engine, 30)
    assert (record.time_of("failed"), ROOT in engine.cluster.groups) == (30 * SECOND, False)


@pytest.mark.parametrize("others", [(), (pod("own-timer", "0", "g", "60s"),)])
def test_a_tree_that_runs_as_a_whole_fails_with_the_last_pod_that_does_its_work(others):
    root = composite("r", 1)
    root["metadata"] |= lasting(100)
    leaves = group("g", 1, "r"), group("h", 1, "r"), pod("done", "1", "g", "1s"), pod("q", "1", "h"), *others
    later = [{"t": 30, "add": pod("urgent", "4", priority=9)}]
    assert tree_after(root, *leaves, later=later, evicted="lost") == ("failed", 30, 1)


@pytest.mark.parametrize("deadline", [30, 900], ids=["deadline", "lost victim"])
def test_a_failed_tree_that_runs_as_a_whole_frees_the_nodes_of_its_other_jobs(deadline):
    root = composite("r", 2)
    root["metadata"] |= lasting(100)
    objects = node("n", "2"), workload(1), root, child_job("ok", "r"), failing("a", deadline)
    events = [{"gangsched_trace": 1}, {"t": 0, "add": list(objects)}]
    events += [{"t": 35, "add": pod("urgent", "1", "", "1s", priority=9)}, {"t": 40, "add": pod("next", "2", "", "5s")}]
    run = replay_trace(events, quiet=True, evicted="lost")
    ends = {each["name"]: (each["outcome"], each["ended"]) for each in run.whole_jobs}
    assert (ends["r"], ends["next"], run.summary["failed"]) == (("failed", min(deadline, 35)), ("succeeded", 45), 1)
