"""A restart that deletes a PodGroup's owner creates that group again, so the job loses its place in Volcano's queue."""

import pytest

from tests.scheduler.host.running import at, places, ran, then
from tests.scheduler.why.manifests import VOLCANO, conf, node, obj, template, vcjob
from tests.training_manifests import job_set, leader_worker_set, replicated

EACH = template(2, schedulerName="volcano")
RESTARTING = {"maxRestarts": 3}


def in_group(name):
    return template(2, meta={"annotations": {"scheduling.k8s.io/group-name": name}}, schedulerName="volcano")


def hand_written(name):
    return obj(VOLCANO, "PodGroup", name, spec={"minMember": 4})


def gang_for_each_job():
    step = replicated("w", 2, EACH, {"backoffLimit": 0}, replicas=2)
    step["template"]["metadata"] = {"annotations": {"scheduling.volcano.sh/group-min-member": "2"}}
    return job_set(step, failurePolicy=RESTARTING)


def job_set_in(group):
    return job_set(replicated("w", 4, in_group(group), {"backoffLimit": 0}), failurePolicy=RESTARTING)


def after_restart(*manifests, has_rival=True):
    """The first letters of the running pods, after a workload that fills the node has lost its last pod."""
    engine = at(ran(node("n"), *manifests, config=conf("allocate", "predicates")), 10)
    victim = max(places(engine))
    if has_rival:
        then(engine, vcjob("rival", 4, EACH))
    at(engine, 20).evict(victim)
    engine.run()
    return "".join(name[0] for name, node_name in places(engine).items() if node_name)


@pytest.mark.parametrize(
    "manifest", [leader_worker_set(EACH, EACH, size=4), gang_for_each_job()], ids=["lws", "jobset"]
)
@pytest.mark.parametrize(("has_rival", "running"), [(True, "rrrr"), (False, "jjjj")])
def test_a_restarted_group_queues_behind_a_gang_that_waits(manifest, has_rival, running):
    assert after_restart(manifest, has_rival=has_rival) == running


@pytest.mark.parametrize("name", ["mine", "j-0", "j-w-0", "podgroup-mine"])
@pytest.mark.parametrize("kind", ["lws", "jobset"])
def test_a_hand_written_group_keeps_its_place_whatever_its_name(kind, name):
    manifest = leader_worker_set(in_group(name), in_group(name), size=4) if kind == "lws" else job_set_in(name)
    assert after_restart(hand_written(name), manifest) == "jjjj"
