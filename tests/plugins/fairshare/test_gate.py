"""What Proportion and Capacity answer about one more pod equals a plain recount, while pods come and go."""

from random import Random

import pytest
from attrs import evolve

from gangsched import Engine
from gangsched_framework.cycle_state import CycleState
from gangsched_framework.events import Hint
from gangsched_framework.objects import QUEUE_NAME
from gangsched_framework.testing import make_node, make_pod, make_pods, make_queue
from tests.budget import steps
from tests.plugins.queue_sort.elastic import GPU, sorted_by

RESOURCES = ("cpu", GPU)
QUOTA, OF_TEAM, OF_LAB = 3, 5, 7
TOTAL = 8
MOST_PODS = 7
TOLERANCE = 0.1 / 1000
LIMITING_SORTS = [("Proportion", False), ("Capacity", False), ("Capacity", True)]


def config_of(sort, is_hierarchy):
    return sorted_by(sort, Capacity={"hierarchical": True}) if is_hierarchy else sorted_by(sort)


def both(amount):
    return dict.fromkeys(RESOURCES, amount)


def team_of(pod):
    return pod.annotations[QUEUE_NAME]


def requested(pods, resource):
    return sum(pod.spec.containers[0].requests.get(resource, 0) for pod in pods) / 10**9


def fits(pod, others, limits):
    """Only the resources that the pod requests count, and never ``pods``."""
    wanted = [name for name in RESOURCES if requested([pod], name)]
    return all(requested([pod, *others], name) < limits.get(name, 0) + TOLERANCE for name in wanted)


class Lab:
    """Two teams below one parent. No cycle runs, so each pod stays waiting, nominated or running."""

    def __init__(self, sort, is_hierarchy, has_reclaim):
        self.sort, self.is_hierarchy, self.has_reclaim = sort, is_hierarchy, has_reclaim
        config = config_of(sort, is_hierarchy)
        self.engine = Engine(config=config, plugins=["Reclaim"] * has_reclaim, on_warning=lambda _: None)
        self.engine.apply(make_node("n").capacity(**both(TOTAL), pods=3).obj())
        self.engine.apply(make_queue("lab").deserved(**both(OF_LAB)).capability(**both(OF_LAB)).obj())
        self.pods, self.closed = {}, set()
        self.set_state("a", "Open")
        self.set_state("b", "Open")
        self.order = self.engine.core.frameworks["default-scheduler"].fair_order
        (self.plugin,) = self.order.plugins

    def set_state(self, team, state):
        built = make_queue(team).parent("lab").deserved(**both(QUOTA)).capability(**both(OF_TEAM))
        self.engine.apply(evolve(built.obj(), state=state))
        self.closed = self.closed - {team} if state == "Open" else self.closed | {team}

    def change(self, dice, name):
        if (draw := dice.random()) < 0.05:  # the requests that are already known lack this resource
            self.engine.apply(make_node(name).capacity(**{f"example.com/{name}": 1}).obj())
        elif draw < 0.2:
            self.set_state(dice.choice("ab"), dice.choice(("Open", "Open", "Open", "Closed")))
        elif len(self.pods) == MOST_PODS:
            self.engine.delete(self.pods.pop(dice.choice(list(self.pods))))
        else:
            requests = {resource: dice.choice((0, 1, 2, 3)) for resource in RESOURCES}
            pod = make_pod(name).requests(**requests).priority(dice.randrange(3)).in_queue(dice.choice("aab"))
            self.pods[name] = dice.choice((pod, pod.nominated("n"), pod.node("n"))).obj()
            self.engine.apply(self.pods[name])

    def running(self, teams):
        return [pod for pod in self.pods.values() if pod.node_name and team_of(pod) in teams]

    def nominated_before(self, pod, teams):
        """The nominated pods whose room the pod must leave alone."""
        others = [each for each in self.pods.values() if each.status.nominated_node_name and each is not pod]
        if self.has_reclaim:
            return [each for each in others if team_of(each) in teams]
        return [each for each in others if team_of(each) == team_of(pod) and each.priority >= pod.priority]

    def limits(self):
        """The limits, by the teams that count towards them."""
        if self.sort == "Proportion":
            return {"a": self.share_with_loan("a", other="b"), "b": self.share_with_loan("b", other="a")}
        return {"a": both(OF_TEAM), "b": both(OF_TEAM)} | ({"ab": both(OF_LAB)} if self.is_hierarchy else {})

    def deserved(self):
        return {each.name: each.deserved for each in self.engine.shares().queues}

    def share_with_loan(self, team, other):
        """A team below its share may take what is free, but no unused share for which the other team lacks room."""
        deserved = self.deserved()
        free = {name: TOTAL - requested(self.running("ab"), name) for name in RESOURCES}
        unused = {name: max(0, deserved[other].get(name, 0) - requested(self.running(other), name)) for name in free}
        lacks_room = any(unused[name] >= max(0, free[name]) + TOLERANCE for name in RESOURCES)
        limits = dict(deserved[team])
        for name in RESOURCES:
            share, held = deserved[team].get(name, 0), requested(self.running(team), name)
            if share >= held + TOLERANCE:
                owed = unused[name] if lacks_room else 0
                limits[name] = max(share, min(OF_TEAM, held + free[name] - owed))
        return limits


@pytest.mark.quick(every=1)
@pytest.mark.parametrize("has_reclaim", [False, True])
@pytest.mark.parametrize(("sort", "is_hierarchy"), LIMITING_SORTS)
def test_a_pod_passes_if_its_queue_has_room_beside_the_running_and_nominated_pods(sort, is_hierarchy, has_reclaim):
    lab, dice, answers = Lab(sort, is_hierarchy, has_reclaim), Random(0), {}
    plugin, hint = lab.plugin, lab.plugin.events_to_register()[0].hint
    for step in range(steps(60, 150)):
        lab.change(dice, f"p{step}")
        all_limits = lab.limits()
        waiting = [pod for pod in lab.pods.values() if not pod.node_name]
        for pod in waiting[:: dice.choice((1, -1))]:  # the answer for the last pod is cached
            team = team_of(pod)
            limits = {teams: most for teams, most in all_limits.items() if team in teams}
            is_within_limits = all(fits(pod, lab.running(teams), most) for teams, most in limits.items())
            if sort == "Proportion" and pod.status.nominated_node_name:  # it has begun, so no share refuses it
                limits = {team: both(OF_TEAM)}
            has_room = all(fits(pod, lab.running(teams), most) for teams, most in limits.items())
            passes = team not in lab.closed and all(
                fits(pod, lab.running(teams) + lab.nominated_before(pod, teams), most) for teams, most in limits.items()
            )
            _, status = plugin.pre_filter(CycleState(), pod, [])
            assert (status is None) == passes
            assert (hint(pod, None, None) is Hint.QUEUE) == (has_room and team not in lab.closed)

            may_reclaim_in_lab = has_reclaim and is_hierarchy and fits(pod, lab.running(team), both(QUOTA))
            is_refused = bool(plugin.refuses(lab.order.account(team), lab.order.accounts.vector(pod)))
            assert is_refused != (is_within_limits or may_reclaim_in_lab)

            if not (has_reclaim and is_hierarchy):  # there, other queues' nominations count too
                answer = status and status.message
                assert answers.setdefault((pod.name, plugin.rests_on([pod])), answer) == answer


@pytest.mark.parametrize(("sort", "is_hierarchy"), LIMITING_SORTS)
def test_a_lowered_limit_refuses_at_once_but_only_the_pods_that_request_its_resource(sort, is_hierarchy):
    lab = Lab(sort, is_hierarchy, has_reclaim=False)
    lab.engine.apply(make_pod("running").requests(gpu=2).in_queue("a").node("n").obj())
    lab.engine.apply(make_pod(name).requests(**{name: 1}).in_queue("a").obj() for name in ("cpu", "gpu"))
    assert lab.engine.explain("gpu").chosen
    lab.engine.apply(make_queue("a").capability(gpu=1).obj())
    assert [lab.engine.explain(name).chosen for name in ("gpu", "cpu")] == ["", "n"]


def test_a_queue_above_its_quota_of_gpus_may_reclaim_cpus_in_a_full_parent():
    lab = Lab("Capacity", is_hierarchy=True, has_reclaim=True)
    lab.engine.apply(make_pod("gpus").requests(gpu=QUOTA + 1).in_queue("a").node("n").obj())
    lab.engine.apply(make_pod("cpus").requests(cpu=OF_LAB).in_queue("b").node("n").obj())
    request = lab.order.accounts.vector(make_pod("p").requests(cpu=1).obj())
    assert not lab.plugin.refuses(lab.order.account("a"), request)


@pytest.mark.parametrize("sort", ["Proportion", "Capacity"])
def test_no_limit_refuses_a_pod_whose_group_does_not_exist(sort):
    engine = Engine(config=sorted_by(sort))
    engine.apply(make_node("n").capacity(gpu=1, pods=9).obj(), make_pod("p").requests(gpu=1).in_group("missing").obj())
    assert engine.explain("p").chosen == "n"


@pytest.mark.quick(every=1)
@pytest.mark.parametrize(("sort", "is_hierarchy"), LIMITING_SORTS)
@pytest.mark.parametrize("least", [{"cpu": "1m"}, {"memory": 1}], ids=["a millicore", "a byte"])
def test_the_least_amount_is_a_limit_and_counts_towards_it(least, sort, is_hierarchy):
    engine = Engine(config=config_of(sort, is_hierarchy))
    engine.apply(make_node("n").capacity(cpu=8, memory="1Gi", pods=9).obj(), make_queue("a").capability(**least).obj())
    engine.apply(make_pods(2, "p").requests(**least).in_queue("a").obj())
    engine.run()
    assert len(engine.bindings) == 1
