"""Admission skips the rules for a pod whose quota is still too full, and creates the same pods as without that."""

from random import Random

import pytest

from gangsched import Engine
from gangsched.controllers import Controller
from gangsched.host.admission import Rules
from gangsched_framework.testing import make_pod
from tests.scheduler.host.quota_manifests import NODE, job, manifest, quota, service, usual


@pytest.fixture
def checked(monkeypatch):
    """The pods for which the rules ran."""
    pods, obstacle = [], Rules.obstacle
    monkeypatch.setattr(Rules, "obstacle", lambda rules, pod: pods.append(pod) or obstacle(rules, pod))
    return pods


def history(seed, accelerators):
    """The held and the bound pods after each step of a random program."""
    dice, states = Random(seed), []
    engine = Engine(policy="fifo", finish_by_duration=True, idle=True, accelerators=accelerators)
    engine.apply(NODE, usual(0), quota({"cpu": 4}), quota({"pods": 2}, "In", "scoped"))
    for step in range(40):
        cpu, pods, coin = dice.randint(1, 4), dice.randint(1, 3), dice.random() < 0.5
        held = list(engine.api_server.admission.held.values())
        match dice.randrange(12):
            case 0:
                engine.apply(quota({"cpu": 3 * cpu, "pods": 2 * pods}))
            case 1:
                engine.apply(quota({"pods": pods}, "In" if coin else "NotIn", "scoped"))
            case 2:
                engine.apply(usual(0, is_default=coin))
            case 3 if "default/team" in engine.core.world.resource_quotas:
                engine.delete("resourcequota/team")
            case 4 if held:
                engine.delete(dice.choice(held))
            case 5:
                engine.apply(service("StatefulSet", "ordered", pods))
            case 6:
                engine.apply(job("paused", 2, suspend=coin, seconds=9000))
            case 7:
                engine.apply(make_pod("edited").requests(cpu=1 if coin else 20).obj())
            case 8:
                engine = engine.fork()
            case _:
                engine.apply(job(f"j{step}", pods, cpu=cpu, seconds=dice.randint(5, 90)))
        engine.run_until(f"{10 * step}s")
        states.append((list(engine.api_server.admission.held), list(engine.bindings)))
    return states


@pytest.mark.quick(only=["0"])
@pytest.mark.parametrize("seed", range(12))
def test_a_random_program_creates_the_same_pods_with_fewer_checks(seed, checked):
    plain = history(seed, accelerators=False)
    plain_checks = len(checked)
    checked.clear()
    assert history(seed, accelerators=True) == plain
    assert len(checked) < plain_checks


def test_the_checks_grow_with_the_jobs_and_leave_nothing_behind(checked):
    engine = Engine(policy="fifo", finish_by_duration=True, idle=True)
    engine.apply(NODE, quota({"cpu": 2}), (job(f"j{i}", seconds=60 + i) for i in range(40)))
    engine.run()
    assert not engine.cluster.pods
    assert len(checked) <= 2 * 40
    assert not engine.api_server.admission._shortages


def test_a_pod_needs_no_quota_for_a_claim_that_somebody_else_has_created():
    claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    database = service("StatefulSet", "db", 1)
    database["spec"]["volumeClaimTemplates"] = [{"metadata": {"name": "data"}, "spec": claim}]
    engine = Engine()
    engine.apply(NODE, quota({"persistentvolumeclaims": 0}), database)
    assert list(engine.api_server.admission.held) == ["default/db-0"]
    engine.apply(manifest("v1", "PersistentVolumeClaim", "data-db-0", spec=claim))
    assert not engine.api_server.admission.held


def test_a_controller_is_asked_as_often_as_without_the_shortcut():
    def questions(accelerators):
        asked = []

        class Curious(Controller):
            def holds(self, pod):
                asked.append(pod.name)
                return ""

        engine = Engine(plugins=[Curious], finish_by_duration=True, accelerators=accelerators)
        engine.apply(NODE, quota({"cpu": 1}), (job(f"j{i}") for i in range(4)))
        engine.run()
        return asked

    assert questions(True) == questions(False) != []
