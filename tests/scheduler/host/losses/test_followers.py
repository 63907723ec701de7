"""Under an exclusive topology, the followers go where their leader is."""

import pytest

from tests.scheduler.host.running import HIGH, created, places, ran, then, uids
from tests.scheduler.why.manifests import dumped, pod, template, with_meta
from tests.training_manifests import (
    EXCLUSIVE_GROUPS,
    EXCLUSIVE_JOBS,
    dumped_group,
    dumped_job,
    job_set,
    leader_worker_set,
    racks,
    replicated,
)

WHOLE_NODE = template(8)
JOB_SET = job_set(replicated("w", 2, WHOLE_NODE, {"backoffLimit": 10}), annotations=EXCLUSIVE_JOBS)
GROUPS = leader_worker_set(WHOLE_NODE, WHOLE_NODE, size=2, annotations=EXCLUSIVE_GROUPS)
DUMPED_JOB_SET = [dumped(JOB_SET), *dumped_job(JOB_SET, "w", {0: "a0", 1: "a1"})]


def racks_after_drain(engine, *nodes):
    for name in nodes:
        engine.drain(name)
    engine.run()
    return [node_name[:1] for _, node_name in sorted(places(engine).items())]


@pytest.mark.parametrize("dump", [DUMPED_JOB_SET, dumped_group(GROUPS, ["a0", "a1"])])
def test_dumped_followers_move_with_their_leader(dump):
    engine = ran(*racks(a=2, b=2), *dump)
    assert racks_after_drain(engine, "a1", "a0") == ["b", "b"]


def test_a_dumped_follower_waits_for_its_leaders_rack():
    engine = ran(*racks(a=2, b=2), *DUMPED_JOB_SET)
    assert racks_after_drain(engine, "a1") == ["a", ""]


def test_a_follower_keeps_its_other_selectors():
    *others, follower = DUMPED_JOB_SET
    follower = follower | {"spec": follower["spec"] | {"nodeSelector": {"rack": "a", "disk": "ssd"}}}
    engine = ran(*racks(a=2, b=2), *others, follower)
    assert racks_after_drain(engine, "a1", "a0") == ["b", ""]


@pytest.mark.parametrize("in_dump", [True, False])
def test_a_follower_whose_leader_has_succeeded_returns_to_its_rack(in_dump):
    job = dumped_job(JOB_SET, "w", {1: "a1"}, succeeded=1, completedIndexes="0") if in_dump else DUMPED_JOB_SET[1:]
    engine = ran(*racks(b=2, a=2), dumped(JOB_SET), *job)
    if not in_dump:
        engine.finish(created(engine)[0])
    assert racks_after_drain(engine, "a1") == ["a"]


def test_the_replacement_of_the_first_pod_waits_for_its_jobs_rack():
    engine = then(ran(*racks(a=2), JOB_SET), *racks(b=2))
    first = places(engine)[created(engine)[0]]
    assert racks_after_drain(engine, first) == ["", "a"]
    assert racks_after_drain(then(engine, *racks(a=3))) == ["a", "a"]


def test_an_expanded_job_moves_as_a_whole():
    engine = then(ran(*racks(a=2), JOB_SET), *racks(b=2))
    assert racks_after_drain(engine, "a0", "a1") == ["b", "b"]


def test_a_replaced_first_pod_is_no_change_of_the_template():
    engine = ran(*racks(a=2), JOB_SET)
    engine.evict(created(engine)[0])
    engine.run()
    before = uids(engine)
    assert uids(then(engine, with_meta(JOB_SET, labels={"team": "x"}))) == before


def test_an_urgent_job_preempts_in_one_rack():
    nodes = racks(a=3, b=3, c=3)
    engine = ran(HIGH, *nodes, *(pod(f"low-{index}") for index in range(9)))
    urgent = replicated("w", 3, template(8, priorityClassName="high"))
    then(engine, job_set(urgent, annotations=EXCLUSIVE_JOBS))
    assert len(engine.evicted) == 3
