"""A trace's deleted Namespace takes its contents along, as an engine's does."""

import pytest

from gangsched import replay_trace
from tests.call_counts import lines_of
from tests.scheduler.why import manifests

NAMESPACE = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "lab"}}
OF_DELETIONS = ("Client.", "Targets.", "NamespaceContents.", "Workloads.adopted")


def timed(seconds):
    return {"annotations": {"gangsched.dev/duration": f"{seconds}s"}}


def pod(name, seconds=100, namespace="lab"):
    return manifests.pod(name, 1, meta={"namespace": namespace, **timed(seconds)})


def job(name):
    spec = {"template": manifests.template(1, 1, timed(100))}
    return manifests.obj("batch/v1", "Job", name, {"namespace": "lab"}, spec=spec)


def replayed(*events, first=(), **header):
    contents = [NAMESPACE, pod("brief", 5), pod("alone"), job("train"), pod("other", namespace="default"), *first]
    lines = [{"gangsched_trace": 1, **header}, {"t": 0, "add": contents}, *events]
    return replay_trace(lines, "1x8gpu", quiet=True)


def ends(replay):
    return sorted((row["pod"], row["finished"], row["deleted"]) for row in replay.pods)


def warnings(replay):
    return replay.summary.get("warnings", [])


TAKEN_ALONG = [
    ("default/other", 100, None),
    ("lab/alone", None, 10),
    ("lab/brief", 5, None),
    ("lab/train-00000", None, 10),
]


@pytest.mark.parametrize("deletion", ["namespace/lab", NAMESPACE, {"kind": "Namespace", "name": "lab"}])
def test_its_pods_and_workloads_go(deletion):
    replay = replayed({"t": 10, "delete": deletion})
    assert (ends(replay), warnings(replay)) == (TAKEN_ALONG, [])


@pytest.mark.parametrize("time", [10, 20])
def test_a_trace_may_still_delete_them_itself(time):
    own = [{"t": time, "delete": each} for each in ("pod/lab/brief", pod("alone"), job("train"))]
    replay = replayed({"t": 10, "delete": "namespace/lab"}, *own)
    assert (ends(replay), warnings(replay)) == (TAKEN_ALONG, [])


@pytest.mark.parametrize("gone", [pod("alone"), job("train")])
def test_an_update_of_them_is_skipped_with_a_warning(gone):
    replay = replayed({"t": 10, "delete": "namespace/lab"}, {"t": 20, "update": gone})
    assert ends(replay) == TAKEN_ALONG
    assert ["its Namespace was deleted" in text for text in warnings(replay)] == [True]


def test_their_names_are_free_again():
    again = [NAMESPACE, pod("brief", 5), pod("alone"), job("train")]
    replay = replayed({"t": 10, "delete": "namespace/lab"}, {"t": 20, "add": again}, {"t": 30, "delete": job("train")})
    later = [(row["finished"], row["deleted"]) for row in replay.pods if row["created"] == 20]
    assert (later, warnings(replay)) == ([(25, None), (120, None), (None, 30)], [])


def test_the_default_namespace_keeps_its_contents():
    replay = replayed({"t": 10, "delete": "namespace/default"}, first=[NAMESPACE | {"metadata": {"name": "default"}}])
    assert ends(replay)[0] == ("default/other", 100, None)


def test_a_recording_shows_each_deletion_itself():
    replay = replayed({"t": 10, "delete": NAMESPACE}, {"t": 40, "delete": pod("alone")}, recorded=True)
    assert ("lab/alone", None, 40) in ends(replay)


def test_without_the_deletion_they_run_to_their_ends():
    assert [finished for _, finished, _ in ends(replayed())] == [100, 100, 5, 100]


@pytest.mark.quick(only=[])
def test_a_deletion_costs_no_more_with_a_longer_backlog():
    def lines(backlog, deletions):
        events = [{"gangsched_trace": 1}]
        for number in range(backlog):
            name = f"lab-{number}"
            inside = [manifests.with_meta(each, namespace=name) for each in (job("train"), manifests.quota(8))]
            events.append({"t": 0, "add": [NAMESPACE | {"metadata": {"name": name}}, *inside]})
        events += ({"t": 1 + number, "delete": f"namespace/lab-{number}"} for number in range(deletions))
        by_function = lines_of(lambda: replay_trace(events, "1x8gpu", policy="fifo", until="10s", quiet=True))
        return sum(count for name, count in by_function.items() if name.startswith(OF_DELETIONS))

    short, long = (lines(backlog, 5) - lines(backlog, 1) for backlog in (10, 40))
    assert 0 < long < 1.1 * short
