"""What ``whatif`` says of each job, as a table, as JSON and as Markdown."""

import pytest

from tests.scheduler.cli.whatif_answers import document, lines, whatif
from tests.scheduler.why.manifests import (
    dumped,
    node,
    obj,
    owned_by,
    pod,
    priority_class,
    template,
    vcjob,
)
from tests.scheduler.why.situations import plain, running_on

HEADER = "JOB EFFECT BOUND WHY"


@pytest.fixture(autouse=True)
def wide_screen(monkeypatch):
    monkeypatch.setenv("COLUMNS", "400")


def finding(started=0, evicted=0, waiting=0):
    return f"Jobs, compared with no change: {started} started, {evicted} evicted, {waiting} waiting."


def rows(*arguments):
    """The finding, and the first three columns of each row."""
    head, _, *table = lines(*arguments)
    return [head, *(row.partition("/")[0] + row.partition("/default")[2].partition(":")[0] for row in table)]


def dumped_job(*nodes, name="j", **spec):
    meta = owned_by("batch/v1", "Job", name)
    pods = (running_on(f"{name}-{at}", on=each, meta=meta) for at, each in enumerate(nodes))
    return [dumped(plain(name, len(nodes), **spec), active=len(nodes)), *pods]


def test_a_change_without_an_effect_has_no_table(tmp_path):
    assert lines(tmp_path, [node("a"), pod("p")], "--add-nodes", "1") == [finding()]


def test_a_job_starts_and_another_still_waits(tmp_path):
    cluster = [node("a"), pod("old", nodeName="a"), pod("z"), pod("b", 9)]
    too_large = "pod b needs 9 GPUs; the largest node has 8."
    assert lines(tmp_path, cluster, "--add-nodes", "1") == [
        finding(1, 0, 1),
        HEADER,
        "pod/default/z starts 0 → 1/1",
        f"pod/default/b waits 0 → 0/1 pod-too-large: {too_large}",
    ]
    counts = {"boundBefore": 0, "pods": 1}
    assert document(tmp_path, cluster, "--add-nodes", "1") == {
        "starts": [{"job": "pod/default/z", **counts, "bound": 1}],
        "waiting": [{"job": "pod/default/b", **counts, "bound": 0, "cause": "pod-too-large", "summary": too_large}],
    }


@pytest.mark.parametrize(("size", "effect"), [(1, "no longer starts 1 → 0/1"), (2, "gets fewer pods 2 → 1/2")])
def test_a_job_that_loses_its_room_is_displaced(tmp_path, size, effect):
    cluster = [node("a"), node("b", 8 * (size - 1)), plain(size=size)]
    assert rows(tmp_path, cluster, "--drain", "a") == [
        finding(waiting=1),
        f"job/j {effect} constraint",
    ]


def test_an_evicted_job_restarts_on_other_nodes_or_says_why_it_waits(tmp_path):
    cluster = [node("a"), node("b"), *dumped_job("a")]
    assert lines(tmp_path, cluster, "--drain", "a") == [
        finding(evicted=1),
        HEADER,
        "job/default/j evicted 1 → 1/1 by drain of a; restarts on other nodes",
    ]
    assert rows(tmp_path, cluster, "--drain", "a", "--delete", "node/b") == [
        finding(0, 1, 1),
        "job/j evicted 1 → 0/1 by drain of a; constraint",
    ]


@pytest.mark.parametrize(
    ("nodes", "note"),
    [
        ("ab", "1 of 2 pods evicted by drain of a; replaces only that pod"),
        ("aab", "2 of 3 pods evicted by drain of a; replaces only those pods"),
        ("aa", "2 of 2 pods evicted by drain of a; restarts on other nodes"),
    ],
)
def test_the_table_counts_the_evicted_pods_that_the_json_lists(tmp_path, nodes, note):
    cluster = [node("a", 16), node("b", 24), *dumped_job(*nodes)]
    assert lines(tmp_path, cluster, "--drain", "a")[2].endswith(note)
    assert note in whatif(tmp_path, cluster, "--drain", "a", "-o", "markdown").stdout
    assert len(document(tmp_path, cluster, "--drain", "a")["evicted"][0]["evictedPods"]) == nodes.count("a")


def test_a_bare_pod_does_not_restart(tmp_path):
    assert lines(tmp_path, [node("a"), node("b"), running_on("p")], "--delete", "node/a") == [
        f"{finding(evicted=1)} Of the evicted, 1 fails.",
        HEADER,
        "pod/default/p fails 1 → 0/1 by deletion of a; no controller replaces p",
    ]


@pytest.mark.parametrize(("names", "verb"), [("j", "1 fails"), ("jk", "2 fail")])
def test_a_job_without_retries_fails(tmp_path, names, verb):
    cluster = [
        node("a", 16),
        node("b", 16),
        *(each for name in names for each in dumped_job("a", "b", name=name, backoffLimit=0)),
    ]
    head, _, row, *_ = lines(tmp_path, cluster, "--drain", "a")
    effect = document(tmp_path, cluster, "--drain", "a")["evicted"][0]
    assert head == f"{finding(evicted=len(names))} Of the evicted, {verb}."
    assert row == f"job/default/j fails 2 → 0/2 1 of 2 pods evicted by drain of a; {effect.pop('summary')}"
    assert effect == {
        "job": "job/default/j",
        "boundBefore": 2,
        "bound": 0,
        "pods": 2,
        "evictedPods": {"default/j-0": "drain of a"},
        "fails": True,
    }


def test_a_job_that_restarts_whole_says_by_which_rule(tmp_path):
    owner = dumped(
        vcjob("j", 2, policies=[{"event": "PodEvicted", "action": "RestartJob"}]), state={"phase": "Running"}
    )
    meta = owned_by("batch.volcano.sh/v1alpha1", "Job", "j")
    cluster = [
        *map(node, "abc"),
        owner,
        *(running_on(f"j-worker-{at}", on=on, meta=meta) for at, on in enumerate("ab")),
    ]
    (effect,) = document(tmp_path, cluster, "--drain", "a")["evicted"]
    assert "restarts 2 of its pods" in effect["restart"]
    assert lines(tmp_path, cluster, "--drain", "a")[2].endswith(
        f"evicted 2 → 2/2 1 of 2 pods evicted by drain of a; {effect['restart']}; restarts on other nodes"
    )


def test_a_victim_is_spared_by_a_new_node_and_evicted_by_a_new_pod(tmp_path):
    cluster, urgent = [node("a"), priority_class("high", 9), running_on("old")], pod("urgent", priorityClassName="high")
    assert lines(tmp_path, [*cluster, urgent], "--add-nodes", "1")[2:] == ["pod/default/old not evicted 0 → 1/1"]
    assert lines(tmp_path, cluster, "--add", [urgent])[2:] == [
        "pod/default/urgent starts 0 → 1/1",
        "pod/default/old fails 1 → 0/1 by pod/default/urgent; no controller replaces old",
    ]


def test_a_drained_pod_that_would_be_preempted_anyway_is_not_said_to_restart(tmp_path):
    group = obj("scheduling.k8s.io/v1beta1", "PodGroup", "g", spec={"schedulingPolicy": {"gang": {"minCount": 1}}})
    members = [running_on(f"g-{at}", on=at, schedulingGroup={"podGroupName": "g"}) for at in "ab"]
    urgent = pod("urgent", priorityClassName="high", nodeSelector={"kubernetes.io/hostname": "a"})
    cluster = [node("a"), node("b"), priority_class("high", 9), group, *members, urgent]
    assert lines(tmp_path, cluster, "--drain", "a")[2] == (
        "podgroup/default/g evicted 1 → 1/1 1 pod evicted by drain of a (1 also without the change)"
    )


def test_a_job_that_fails_without_the_change_too_is_not_blamed_on_it(tmp_path):
    cluster = [
        node("a"),
        priority_class("high", 9),
        *dumped_job("a", backoffLimit=0),
        pod("urgent", priorityClassName="high"),
    ]
    assert document(tmp_path, cluster, "--add-nodes", "1xcpu=1,pods=1").keys() <= {"not_judged"}


@pytest.mark.parametrize("bound", [0, 1])
def test_a_deleted_job_is_listed_whether_it_ran_or_waited(tmp_path, bound):
    assert lines(tmp_path, [node("a", 8 * bound), plain()], "--delete", "job/j") == [
        finding(),
        HEADER,
        f"job/default/j deleted {bound} → 0/1",
    ]


@pytest.mark.parametrize(
    ("change", "row"),
    [
        (("--drain", "a"), "fails 2 → 0/2 1 of 2 pods evicted by drain of a"),
        (("--delete", "job/j"), "deleted 2 → 0/0"),
        (("--delete", "pod/a"), "deleted 2 → 1/1"),
    ],
)
def test_a_group_that_outlives_its_pods_counts_them_only_if_they_fail(tmp_path, change, row):
    group = obj("scheduling.k8s.io/v1beta1", "PodGroup", "g", spec={"schedulingPolicy": {"gang": {"minCount": 1}}})
    joins, meta = {"schedulingGroup": {"podGroupName": "g"}}, owned_by("batch/v1", "Job", "j")
    owner = dumped(plain(size=2, each=template(**joins), backoffLimit=0), active=2)
    cluster = [node("a"), node("b"), dumped(group), owner, *(running_on(on, on=on, meta=meta, **joins) for on in "ab")]
    assert lines(tmp_path, cluster, *change)[2].partition(";")[0] == f"podgroup/default/g {row}"


def test_a_job_that_the_change_ends_fails_even_if_a_preemptor_would_end_it_too(tmp_path):
    urgent = pod("urgent", priorityClassName="high")
    cluster = [node("a"), priority_class("high", 9), *dumped_job("a", backoffLimit=0), urgent]
    assert document(tmp_path, cluster, "--drain", "a", "--fail-on", "failed")["failOn"] == {"failed": ["job/default/j"]}


def test_the_pods_of_a_daemon_set_come_and_go_with_their_nodes(tmp_path):
    agent = running_on("agent", 0, meta=owned_by("apps/v1", "DaemonSet", "agent"))
    cluster = [node("a"), node("b"), agent, running_on("p", on="b")]
    assert document(tmp_path, cluster, "--add-nodes", "2") == {}


def test_a_job_that_only_the_model_starts_is_named(tmp_path):
    assert document(tmp_path, [node("a"), dumped(pod("p"), phase="Pending")], "--add-nodes", "1") == {
        "not_judged": ["the model starts pod/default/p without any change, but the cluster has not"]
    }


@pytest.mark.parametrize(("phase", "judged"), [("Pending", True), ("Completed", False)])
def test_a_group_without_pods_is_judged_only_if_it_waits_for_them(tmp_path, phase, judged):
    group = dumped(obj("scheduling.volcano.sh/v1beta1", "PodGroup", "g", spec={"minMember": 1}), phase=phase)
    verdicts = [
        line for line in lines(tmp_path, [node("a"), group], "--drain", "a", "--fail-on", "evicted") if "check" in line
    ]
    assert verdicts == [
        "The check has nothing to judge for evicted, because no job runs yet."
        if judged
        else "The check finds nothing, because it judged no job."
    ]


# --- Markdown ---------------------------------------------------------------------------------------------------------


def markdown(*arguments):
    return whatif(*arguments, "-o", "markdown").stdout.replace("\\", "").strip().split("\n\n")


def cells(table):
    return [[cell.strip() for cell in row.strip("|").split("|")] for row in table.splitlines()[2:]]


@pytest.mark.parametrize("jobs", [[], [pod("p")]])
def test_a_comment_without_checks_has_no_verdict(tmp_path, jobs):
    caveat = "- the input holds no job that runs or waits, so the change was tried on none."
    assert markdown(tmp_path, [node("a"), *jobs], "--add-nodes", "1") == [
        finding(),
        *([] if jobs else ["### Not judged", caveat]),
    ]


def test_a_comment_has_each_check_and_puts_the_harmed_jobs_first(tmp_path):
    jobs = *dumped_job("a", name="e"), *dumped_job("a", name="f", backoffLimit=0), pod("s", 20), pod("w", 99)
    arguments = "--drain", "a", "--add-nodes", "1x32gpu", "--fail-on", "stranded,failed"
    verdict, _, checks, table, *_ = markdown(tmp_path, [node("a", 16), *jobs], *arguments)
    assert verdict == "**The check FAILS; failed: job/default/f.**"
    assert cells(checks) == [["failed", "FAILS", "job/default/f"], ["stranded", "finds no job", ""]]
    assert [row[1] for row in cells(table)] == ["fails", "evicted", "starts", "waits"]


@pytest.mark.parametrize(("jobs", "rest"), [(20, []), (21, ["And 1 more; `-o json` lists them all."])])
def test_a_table_of_a_comment_ends_after_20_rows(tmp_path, jobs, rest):
    cluster = [node("a", 0), *(pod(f"p{at}", 1) for at in range(jobs))]
    _, table, *after = markdown(tmp_path, cluster, "--add-nodes", "3x8gpu")
    assert (len(cells(table)), after) == (20, rest)
