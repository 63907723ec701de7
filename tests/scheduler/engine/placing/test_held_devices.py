"""A pod holds the devices that Reserve has assumed for it exactly as long as it may still be bound."""

from datetime import timedelta

import pytest
from attrs import evolve

from gangsched import Bind
from gangsched_framework.api import wait
from gangsched_framework.testing import make_node
from tests.claim_manifests import claim, claim_template, cluster, gang, gpus, outcome, pod

ONE_DEVICE = (gpus("n1", 0), claim("first"), claim("second"))
RIVAL = pod("rival", claims=["second"])


class HoldsP:
    def permit(self, state, pod, node_name):
        return wait(timedelta(seconds=5)) if pod.name == "p" else None

    def events_to_register(self):
        return []


def decided(engine):
    cycle = engine.core.pop()
    cycle.decide()
    return cycle


def delete_p(engine):
    engine.core.delete(engine.core.pod("default/p"))


def test_a_rival_gets_the_device_of_a_pod_whose_wait_at_permit_times_out():
    engine = cluster(*ONE_DEVICE, pod("p", claims=["first"], priority=1), RIVAL, plugins=[HoldsP])
    engine.run_ready()
    engine.advance(5)
    assert outcome(engine, "rival") == "n1"


def test_a_rival_gets_the_device_of_a_pod_that_is_deleted_while_it_is_being_bound():
    engine = cluster(*ONE_DEVICE, pod("p", claims=["first"], priority=1), RIVAL)
    engine.core.step()
    assert engine.step().pods["default/rival"].node is None
    delete_p(engine)
    assert outcome(engine, "rival") == "n1"


def test_a_rival_gets_the_device_of_a_member_that_is_deleted_during_its_cycle():
    engine = cluster(*ONE_DEVICE, gang("g", 1), pod("p", claims=["first"], group="g"))
    cycle = decided(engine)
    delete_p(engine)
    cycle.submit()
    engine.apply(RIVAL)
    assert outcome(engine, "rival") == "n1"


@pytest.mark.parametrize("members", [{}, {"group": "g"}], ids=["a pod", "a gang"])
def test_a_binding_keeps_its_device_if_a_node_arrives_during_the_cycle(members):
    engine = cluster(*ONE_DEVICE, gang("g", 1), pod("p", claims=["first"], **members))
    cycle = decided(engine)
    engine.core.add(make_node("late").obj())
    assert isinstance(cycle.submit().pods["default/p"], Bind)
    engine.apply(RIVAL)
    assert engine.step().pods["default/rival"].node is None


def test_a_waiting_pod_that_gains_a_claim_template_gets_its_claim():
    engine = cluster(gpus("n2", 0), claim_template("one"), pod("p", template="one"), pod("q", cpu=99))
    with_template, waiting = engine.core.pod("default/p"), engine.core.pod("default/q")
    engine.delete(with_template)
    engine.core.update(evolve(waiting, spec=with_template.spec))
    assert outcome(engine, "q") == "n2"


def test_a_pod_of_volcano_whose_binding_fails_gives_back_its_node_and_its_device():
    engine = cluster(*ONE_DEVICE, pod("p", claims=["first"], cpu=4, schedulerName="volcano"), on_warning=lambda _: None)
    engine.advance(1)
    assert engine.core.step().pods["default/p"].node == "n1"
    engine.core.bind_failed("default/p", "refused")
    engine.apply(RIVAL)
    assert engine.step().pods["default/rival"].node == "n1"
