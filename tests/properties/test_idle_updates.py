"""Applying objects again, unchanged or with an unrelated label and annotation, changes no start, eviction or end.

It takes half of the sample of the three laws. Each story is played in silence, and then with both sorts of update.
"""

from random import Random

import pytest

from gangsched import to_manifest
from gangsched.host.options import HostOptions
from gangsched_framework.durations import DURATION, SECOND
from tests.properties.any_job import WORKLOADS
from tests.properties.test_three_laws import Cluster, sample
from tests.scheduler.why.manifests import with_meta

SECONDS = (0, 2, 4, 7, 9, 12, 16, 22, 30)
"""When objects are applied, and the cluster is compared."""
WITH_NEW_LABELS = (4, 12, 22)
"""At the other seconds, the objects come as they last did."""


def with_entries(manifest, field, entries):
    return with_meta(manifest, **{field: manifest["metadata"].get(field, {}) | entries})


def touched(manifest, second):
    mark = {"example.com/synced": str(second)}
    return with_entries(with_entries(manifest, "labels", mark), "annotations", mark)


def manifests_of(job, seconds):
    """A built pod would replace its namesake whole, so each object becomes a manifest. Groups get no duration."""
    manifests = [each if isinstance(each, dict) else to_manifest(each) for each in job.objects()]
    if job.kind in WORKLOADS and WORKLOADS[job.kind].is_service:
        return manifests  # an update would restore the pods that a duration has ended
    duration = {DURATION: f"{seconds}s"}
    timed_kind = manifests[-1]["kind"]  # the workload, or the bare pods
    return [with_entries(each, "annotations", duration) if each["kind"] == timed_kind else each for each in manifests]


def has_ended(manifest, engine):
    """Applying a bare pod that has ended would submit it again."""
    return manifest["kind"] == "Pod" and f"default/{manifest['metadata']['name']}" not in engine.cluster.pods


def state_of(cluster):
    view = cluster.engine.cluster
    return {
        "pods": {key: (pod.creation_timestamp, pod.node_name, pod.status.start_time) for key, pod in view.pods.items()},
        "planned times": {key: pod.annotations.get(DURATION) for key, pod in view.pods.items() if pod.node_name},
        "groups": {key: group.creation_timestamp for key, group in view.groups.items()},
        "evicted": dict(cluster.engine.evicted),
        "shares": cluster.allocated(),
    }


def story(policy, kind, *, has_updates):
    """Yield the state at each moment. One job runs, a second waits, and an urgent gang wants the whole cluster."""
    random = Random(f"{policy} {kind}")
    cluster = Cluster(policy)
    engine = cluster.engine
    engine.api_server.configure(HostOptions(returning="all", resumes=random.choice([False, True])))
    arrivals = {
        0: cluster.job(kind, name="early"),
        2: cluster.job(kind, name="late", queue=random.choice(["first", "second"])),
        7: cluster.job("gang", name="urgent", size=2, gpus=4, priority="highest"),
    }
    applied = []
    for second in SECONDS:
        engine.run_until(second * SECOND)
        yield state_of(cluster)
        if second in WITH_NEW_LABELS:
            applied = [touched(each, second) for each in applied]
        if has_updates:
            engine.apply([each for each in applied if not has_ended(each, engine)])
        if second in arrivals:
            manifests = manifests_of(arrivals[second], random.randint(8, 11))
            engine.apply(manifests)
            applied += manifests


@pytest.mark.quick(
    only=["volcano-Job", "kueue-VolcanoJob", "kueue-DynamoGraphDeployment", "volcano-PodGroup with pods"]
)
@pytest.mark.parametrize(("policy", "kind"), sample()[::2])  # each kind has three rows, so none is left out
def test_an_idle_update_changes_nothing(policy, kind):
    silent = list(story(policy, kind, has_updates=False))
    assert any(state["shares"] for state in silent)
    for second, state, expected in zip(SECONDS, story(policy, kind, has_updates=True), silent, strict=True):
        assert state == expected, f"at {second} s"
