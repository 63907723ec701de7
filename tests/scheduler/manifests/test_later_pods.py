"""A dump gains the pods that its controllers create once a pending pod has a node."""

import pytest

from tests.scheduler.host.running import places, ran, then
from tests.scheduler.why.manifests import dumped, node, quota, template, with_meta
from tests.training_manifests import (
    EXCLUSIVE_GROUPS,
    EXCLUSIVE_JOBS,
    IN_ORDER,
    after,
    dumped_group,
    dumped_job,
    job_set,
    leader_worker_set,
    racks,
    replicated,
)

WHOLE_NODE = template(8)
LEADER = replicated("l", 1, WHOLE_NODE)
EXCLUSIVE = job_set(replicated("l", 3, WHOLE_NODE), annotations=EXCLUSIVE_JOBS)
ORDERED = job_set(LEADER, replicated("w", 2, WHOLE_NODE), startupPolicy=IN_ORDER)
LEADER_READY = leader_worker_set(WHOLE_NODE, WHOLE_NODE, startupPolicy="LeaderReady")


def with_pending_leader(manifest):
    if manifest["kind"] == "LeaderWorkerSet":
        return dumped_group(manifest, [""])
    return [dumped(manifest), *dumped_job(manifest, "l", {0: ""})]


def counts(engine):
    """How many pods have a node, and how many there are."""
    return sum(map(bool, places(engine).values())), len(places(engine))


@pytest.mark.parametrize(
    "manifest",
    [
        EXCLUSIVE,
        ORDERED,
        job_set(LEADER, replicated("m", 1, WHOLE_NODE, dependsOn=after("l")), replicated("w", dependsOn=after("m"))),
        LEADER_READY,
        leader_worker_set(WHOLE_NODE, WHOLE_NODE, annotations=EXCLUSIVE_GROUPS),
    ],
)
def test_a_pending_leader_stands_for_all_pods(manifest):
    engine = ran(node("cpu", 0), *with_pending_leader(manifest))
    assert counts(engine) == (0, 3)
    assert counts(then(engine, *racks(a=1))) == (1, 3)
    assert counts(then(engine, *racks(a=3))) == (3, 3)


@pytest.mark.parametrize(
    "manifest",
    [
        ORDERED,
        job_set(LEADER, replicated("m", dependsOn=after("l")), replicated("a", dependsOn=after("m"))),
        LEADER_READY,
    ],
)
@pytest.mark.parametrize("by", ["name", "manifest", "object"])
def test_deleting_the_pending_leader_starts_no_later_step(manifest, by):
    *_, leader = dump = with_pending_leader(manifest)
    engine = ran(node("cpu", 0), *dump).fork()
    name = leader["metadata"]["name"]
    engine.delete({"name": f"pod/{name}", "manifest": leader, "object": engine.cluster.pods[f"default/{name}"]}[by])
    assert counts(then(engine, *racks(a=3))) == (0, 2)


def test_a_later_step_that_has_begun_goes_on_without_its_leader():
    engine = then(ran(node("cpu", 0), quota(16), *with_pending_leader(ORDERED)), *racks(a=4))
    assert counts(engine) == (2, 3)
    engine.delete("pod/j-l-0-0-abcde")
    assert counts(then(engine, quota(80))) == (2, 2)


def test_a_later_step_that_begins_after_its_leaders_deletion_goes_on():
    engine = then(ran(node("cpu", 0), quota(16), *with_pending_leader(ORDERED)), *racks(a=1))
    engine.drain("a0")
    engine.delete("pod/j-l-0-0-abcde")
    assert counts(then(engine, quota(80), *racks(b=2))) == (2, 2)


@pytest.mark.parametrize("manifest", [ORDERED, LEADER_READY])
def test_a_step_that_a_quota_has_held_waits_for_its_deleted_leader_until_the_manifest_is_applied(manifest):
    *_, leader = dump = with_pending_leader(manifest)
    engine = then(ran(node("cpu", 0), quota(8), *dump), *racks(a=4))
    assert counts(engine) == (1, 3)
    engine.delete(leader)
    assert counts(then(engine, quota(80))) == (0, 2)
    assert counts(then(engine, manifest)) == (3, 3)


def test_a_fork_agrees_after_a_success_that_follows_the_leaders_deletion():
    engine = ran(node("cpu", 0), *with_pending_leader(ORDERED))
    engine.delete("pod/j-l-0-0-abcde")
    engine.finish("pod/j-w-0-0-00000")
    assert [counts(then(each, *racks(a=4))) for each in (engine.fork(), engine)] == [(1, 1), (1, 1)]


def test_a_later_step_starts_if_its_leader_has_succeeded():
    engine = ran(node("cpu", 0), *with_pending_leader(ORDERED))
    engine.finish("j-l-0-0-abcde")
    assert counts(then(engine, *racks(a=3))) == (2, 2)


@pytest.mark.parametrize("manifest", [ORDERED, LEADER_READY, EXCLUSIVE])
def test_applying_the_manifest_again_starts_all_after_that_deletion(manifest):
    *_, leader = dump = with_pending_leader(manifest)
    engine = ran(node("cpu", 0), *dump)
    engine.delete(leader)
    assert counts(then(engine, manifest, *racks(a=3))) == (3, 3)
    assert counts(then(engine, manifest)) == (3, 3)


def test_a_follower_that_the_manifest_creates_again_joins_its_dumped_leader():
    *_, follower = job = dumped_job(EXCLUSIVE, "l", {0: "a0", 1: "a1", 2: "a2"})
    engine = ran(*racks(a=3, b=3), dumped(EXCLUSIVE), *job)
    engine.delete(follower)
    assert sorted(places(then(engine, EXCLUSIVE)).values()) == ["a0", "a1", "a2"]


def test_deleting_the_whole_workload_removes_the_later_steps():
    engine = ran(node("cpu", 0), *with_pending_leader(ORDERED))
    engine.delete("jobset/j")
    assert counts(engine) == (0, 0)


def test_the_real_pods_replace_the_added_ones():
    engine = ran(node("cpu", 0), *with_pending_leader(EXCLUSIVE))
    _, *pods = dumped_job(EXCLUSIVE, "l", {0: "a0", 1: "a1", 2: "a2"})
    assert counts(then(engine, *racks(a=5), *pods)) == (3, 3)


def test_the_followers_stay_in_their_leaders_rack():
    engine = ran(*racks(a=1), *with_pending_leader(EXCLUSIVE))
    assert counts(then(engine, *racks(b=3))) == (1, 3)


def test_why_advises_the_nodes_for_the_whole_job():
    busy = node("a0", labels={"rack": "a"}, unschedulable=False)
    other = dumped_job(job_set(LEADER, name="other"), "l", {0: "a0"})
    engine = ran(busy, dumped(job_set(LEADER, name="other")), *other, *with_pending_leader(EXCLUSIVE))
    [remedy] = [each for each in engine.why("jobset/j").remedies if each.kind == "add-nodes"]
    assert remedy.count == 3
    assert counts(then(engine, *racks(b=3))) == (4, 4)


@pytest.mark.parametrize(
    "manifest",
    [
        job_set(LEADER, replicated("w", 2)),
        job_set(LEADER, replicated("w", 2, dependsOn=after("l", "Complete"))),
        job_set(LEADER, replicated("w", 2, template(schedulingGates=[{"name": "a.b/c"}])), startupPolicy=IN_ORDER),
        with_meta(LEADER_READY, labels={"kueue.x-k8s.io/queue-name": "team"}),
    ],
    ids=["no order", "after an end", "with a gate", "queued by Kueue"],
)
def test_no_pod_is_added(manifest):
    assert counts(ran(node("cpu", 0), *with_pending_leader(manifest))) == (0, 1)


def test_no_pod_is_added_beside_a_pod_group():
    *others, leader = with_pending_leader(ORDERED)
    leader["metadata"]["annotations"] = {"scheduling.k8s.io/group-name": "g"}
    assert counts(ran(node("cpu", 0), *others, leader)) == (0, 1)


def test_a_job_that_has_succeeded_does_not_run_again():
    done = dumped_job(ORDERED, "w", {}, succeeded=2)
    assert counts(ran(node("cpu", 0), *with_pending_leader(ORDERED), *done)) == (0, 1)


def test_a_job_that_has_its_followers_gains_none():
    job = dumped_job(EXCLUSIVE, "l", {0: "", 1: "a0", 2: "a1"})
    assert counts(ran(*racks(a=2), dumped(EXCLUSIVE), *job)) == (2, 3)
