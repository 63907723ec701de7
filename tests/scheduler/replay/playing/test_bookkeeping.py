"""What the player counts and records of gangs, events and stops, and when it ends."""

import pytest

from gangsched import InputError, replay_trace
from gangsched.host.observer import Observer
from gangsched.host.user_controllers import adapter
from gangsched.host.user_controllers.contract import Controller
from gangsched.replay.playing import failures
from gangsched.replay.playing.ledger import Ledger
from gangsched_framework.durations import DURATION, SECOND
from gangsched_framework.needs import NEEDS
from gangsched_framework.policies import TASK_NAME
from gangsched_framework.testing import make_pod, make_pod_group, make_pods
from tests import kueue_manifests as kueue
from tests.scheduler.replay.traces import HEADER, add, composite, delete, group, node, pod, update


def replay(*items, **options):
    """A manifest without a time is added at 0."""
    events = [item if "t" in item else add(0, item) for item in items]
    return replay_trace([HEADER, *events], quiet=True, **options)


# --- gangs ------------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("fate", ["unneeded", "lost", "lost and deleted"])
def test_a_gang_that_goes_on_without_a_pod_finishes_with_the_last_of_the_others(fate):
    ledger, pods = Ledger(), make_pods(3).in_group("g").obj()
    ledger.group_added(make_pod_group("g").min_count(1).annotation(DURATION, "1h").obj())
    missing, first, last = (ledger.pod_added(each, duration=None).pod.key for each in pods)
    for key in (first, last):
        ledger.pod_bound(key, "n")
    if fate == "unneeded":
        ledger.pod_unneeded(missing)
    else:
        ledger.pod_lost(missing)
    if fate == "lost and deleted":
        ledger.pod_deleted(missing)
    assert ledger.pod_finished(first) is None
    assert ledger.pod_finished(last) is ledger.gang_of(pods[0])


def test_a_gang_is_placed_only_once_each_role_that_it_needs_runs():
    ledger = Ledger()
    ledger.group_added(make_pod_group("g").min_count(1).annotation(NEEDS, "driver=1").obj())
    for time, role in enumerate(["executor", "driver"]):
        ledger.advance(time)
        ledger.pod_added(make_pod(role).in_group("g").annotation(TASK_NAME, role).node("n").obj(), duration=None)
    assert [gang.placed for gang in ledger.all_gangs()] == [1]


def test_a_pod_that_is_replaced_before_it_ran_keeps_its_wait_and_shows_its_new_requests():
    ledger = Ledger()
    ledger.pod_added(make_pod("p").requests(gpu=1).obj(), duration=None)
    ledger.advance(5)
    ledger.pod_restarted(make_pod("p").requests(gpu=2).obj())
    assert [(each.created, each.gpus) for each in ledger.all_pods()] == [(0, 2)]


def test_a_child_group_that_comes_after_its_running_pods_is_placed_on_arrival():
    result = replay(node("n"), composite("top", 1), pod("p", "1", "g", nodeName="n"), add(5, group("g", 1, "top")))
    assert [row["placed"] for row in result.jobs] == [5]


@pytest.mark.parametrize("first, edited, longest", [("0s", "0s", 0), ("90s", "10s", 10), ("10s", "90s", 90)])
def test_a_gang_shows_the_duration_of_its_longest_pod_after_an_edit(first, edited, longest):
    members = [pod("a", "1", "g", first), pod("b", "1", "g", "0s")]
    result = replay(group("g", 2), *members, update(1, pod("a", "1", "g", edited)), add(2, node("n")))
    assert [row["duration"] for row in result.jobs] == [longest]


def test_an_edit_of_a_short_pod_leaves_the_duration_of_its_gang():
    members = [pod("a", "1", "g", "10s"), pod("b", "1", "g", "90s")]
    result = replay(group("g", 2), *members, update(1, pod("a", "1", "g", "20s")), add(2, node("n")))
    assert [row["duration"] for row in result.jobs] == [90]


def test_a_gang_counts_in_the_queue_in_which_kueue_admitted_it():
    gang = kueue.job("j", "team", pods=2, seconds=5, scheduling={"schedulingPolicy": {"gang": {}}})
    result = replay(kueue.node(), kueue.flavor(), *kueue.queue("team", 8), gang, policy="kueue")
    assert [(row["pods"], row["queue"]) for row in result.jobs] == [(2, "team")]


# --- events -----------------------------------------------------------------------------------------------------------


def test_the_deletion_of_a_tree_removes_its_pods_while_their_groups_exist():
    deleted = []

    class Notes(Observer):
        def deleted(self, obj):
            deleted.append(obj.name)

    tree = [composite("top", 1), group("g", 1, "top"), pod("p", "1", "g")]
    cancellation = {"t": 5, "delete": "compositepodgroup/top"}
    replay(node("n"), *tree, cancellation, at={1: lambda engine: engine.api_server.watch(Notes())})
    assert (deleted[0], sorted(deleted[1:])) == ("p", ["g", "top"])


@pytest.mark.parametrize("policy, events, is_skipped", [("kueue", 3, False), ("kube", 2, True)])
def test_an_object_of_kueue_is_one_event_or_is_named_as_skipped(policy, events, is_skipped):
    notes = []
    trace = [HEADER, *(add(0, each) for each in (node("n"), kueue.flavor(), pod("p")))]
    result = replay_trace(trace, policy=policy, on_note=notes.append)
    assert (result.summary["trace"]["events"], "ResourceFlavor" in "".join(notes)) == (events, is_skipped)


def test_the_deletion_of_a_pod_that_a_deadline_has_removed_is_no_event():
    overdue = [node("n"), pod("p", activeDeadlineSeconds=5)]
    assert replay(*overdue, delete(90, "Pod", "p")).summary["trace"]["events"] == len(overdue)


def test_an_update_that_replaces_a_removed_pod_is_one_event():
    def version(number):
        made = pod("p")
        made["metadata"]["uid"] = f"00000000-0000-4000-8000-00000000000{number}"
        return made

    events = [node("n"), version(1), update(9, version(2))]
    result = replay(*events, at={5: lambda engine: engine.delete("pod/p")})
    assert result.summary["trace"]["events"] == len(events)


def test_a_bad_duration_in_the_template_of_a_workload_is_refused():
    with pytest.raises(InputError, match="duration"):
        replay(kueue.node(), kueue.job("j", "team", seconds="some hour"))


def test_another_binding_gives_another_hash():
    assert len({replay(node(name), pod("p")).summary["decisions_hash"] for name in "ab"}) == 2


# --- stops and the end ------------------------------------------------------------------------------------------------


def test_a_change_after_the_last_event_finds_the_retries_that_an_event_would():
    waiting = [node("small"), group("g", 1), pod("p", "8", "g", "10s")]
    changed, written = replay(*waiting, at={100.5: node("big", "8")}), replay(*waiting, add(100.5, node("big", "8")))
    assert (changed.jobs, changed.summary["cycles"]) == (written.jobs, written.summary["cycles"])


@pytest.mark.parametrize("time", [50.5, 900], ids=["between instants", "after the end"])
@pytest.mark.parametrize("until", [None, 70])
def test_a_look_adds_no_instant_and_no_cycle(time, until):
    def played(**options):
        instants = []
        objects = [node("n"), pod("runs", duration="100s"), group("g", 1), pod("waits", "8", "g")]
        result = replay(*objects, until=until, on_instant=lambda player: instants.append(player.engine.now), **options)
        return instants, result.summary["cycles"]

    assert played(at={min(time, until or time): lambda engine: None}) == played()


def test_a_look_at_the_time_of_a_skipped_retry_changes_no_row_of_the_shares(tmp_path):
    def shares(folder, **options):
        objects = [node("n"), pod("runs", duration="200s"), group("g", 1), pod("waits", "8", "g")]
        replay(*objects, queues=[], out=tmp_path / folder, **options)
        return (tmp_path / folder / "queues.csv").read_text()

    looks = dict.fromkeys(range(1, 200), lambda engine: None)
    assert shares("watched", at=looks) == shares("plain")


def test_until_lets_a_controller_renew_its_timer_without_limit(monkeypatch):
    monkeypatch.setattr(adapter, "MOST_TIMERS", 3)

    class Ticks(Controller):
        def reconcile(self, api):
            api.requeue_after(10)

    assert replay(node("n"), pod("p", "8"), plugins=[Ticks], until=200).summary["end_seconds"] == 200


def test_outages_between_two_timeouts_of_kueue_count_as_no_timeouts(monkeypatch):
    most_timeouts, timeout = 5, 1800
    monkeypatch.setattr(failures, "MOST_TIMEOUTS_IN_VAIN", most_timeouts)
    never_ready = {"submit": 0, "duration": 60, "gpus": 15, "pods": 3}
    result = replay_trace([never_ready], "2x8gpu", policy="kueue", mtbf="20m", repair="1m", until="1d", quiet=True)
    gave_up_at = result.figures.result.ledger.now / SECOND
    assert most_timeouts * timeout <= gave_up_at < 24 * 3600
