"""The end of a pod costs few attempts, however many equal pods wait with a shared claim, a spread or affinity."""

import pytest

from gangsched import Engine
from gangsched.engine.model.settings import SECOND
from gangsched_framework.volcano import Session
from tests.claim_manifests import HOST, ZONE, manifest, mounts, node, shared_volume
from tests.scheduler.why.manifests import job, pod, spread, template

WAITING = 60
LABELS = {"labels": {"app": "x"}}


def apart_from(app):
    term = {"labelSelector": {"matchLabels": {"app": app}}, "topologyKey": HOST}
    return {"affinity": {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}}


TRAITS = {  # the fields of each pod's spec, and the other objects
    "a shared claim": (mounts("data"), shared_volume()),
    "a soft spread": ({"topologySpreadConstraints": [spread(ZONE, "ScheduleAnyway")]}, []),
    "a hard spread": ({"topologySpreadConstraints": [spread(ZONE)]}, []),
    "anti-affinity": (apart_from("x"), []),
    "another pod's anti-affinity": ({}, [pod("dns", 0, "100m", nodeName="n1", **apart_from("dns"))]),
    "a Service": ({}, [manifest("v1", "Service", "x", spec={"selector": {"app": "x"}})]),
}


def backlog(engine, trait, scheduler, mode):
    """Each of two nodes holds one pod of a Job, and has a CPU left."""
    fields, objects = TRAITS[trait]
    each = template(0, 3, LABELS, schedulerName=scheduler, **fields)
    engine.apply(node("n1", "a"), node("n2", "b"), objects)
    engine.apply(job("wide", WAITING + 2, each, scheduling=None, completionMode=mode))
    engine.run_until(60 * SECOND)
    end_one_pod(engine)  # the pods fail together for the first time


def running(engine):
    return sorted(key for key in engine.bindings if "wide" in key)


def end_one_pod(engine):
    before = running(engine)
    engine.run_until(engine.now + 20 * SECOND, lambda: engine.finish(f"pod/{before[0]}"))
    assert len(running(engine)) == 2
    assert running(engine) != before


@pytest.mark.parametrize("mode", ["NonIndexed", "Indexed"])
@pytest.mark.parametrize("trait", TRAITS)
def test_a_session_passes_over_the_equal_pods_of_a_job(monkeypatch, trait, mode):
    engine = Engine(policy="volcano")
    backlog(engine, trait, "volcano", mode)
    tried = []
    refusal = Session.refusal
    monkeypatch.setattr(Session, "refusal", lambda *given: tried.append(given) or refusal(*given))

    end_one_pod(engine)

    assert 0 < len(tried) < WAITING // 4


@pytest.mark.quick(only=["a shared claim-NonIndexed"])
@pytest.mark.parametrize("mode", ["NonIndexed", "Indexed"])
@pytest.mark.parametrize("trait", TRAITS)
def test_equal_pods_share_at_most_one_failed_attempt_under_kube(trait, mode):
    engine = Engine(idle=True)
    backlog(engine, trait, "default-scheduler", mode)
    cycles = []
    engine.on_report.append(cycles.append)

    end_one_pod(engine)

    assert [each.changed for each in cycles] in ([True], [True, False])  # a lack of room needs no failed attempt
