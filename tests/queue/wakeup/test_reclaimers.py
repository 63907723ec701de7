"""Which jobs are tried again when the shares move. The test gives the answers of the plugin Reclaim."""

from types import SimpleNamespace

import pytest
from attrs import define, field

from gangsched_framework.accounting.accounts import Accounts
from gangsched_framework.accounting.vectors import times
from gangsched_queue.settings import SECOND
from gangsched_queue.waiting import PARKED
from gangsched_queue.wakeup.reclaimers import Reclaimers
from tests.queue.cluster import Cluster, pod
from tests.queue.test_mechanics import failed, gang, plain

DEFAULT = "default-scheduler"


@define
class Answers:
    has_moved: bool = True
    grants_right: bool = True
    nominated: list = field(factory=list)
    asked_for: list = field(factory=list)

    def shares_changed(self):
        return self.has_moved

    def nominated_with_room(self):
        return self.nominated

    def has_right(self, tenant, request):
        self.asked_for.append(request)
        return self.grants_right


def with_reclaim(cluster, answers_by_profile):
    accounts, frameworks = Accounts(cluster.forest), {}
    for name, answers in answers_by_profile.items():
        order = SimpleNamespace(reclaim=answers, accounts=accounts, tenant_of=lambda entity: "tenant")
        frameworks[name] = SimpleNamespace(fair_order=order, pre_enqueue_plugins=[])
    cluster.queue.add_profile(name, frameworks)
    return cluster


def test_without_the_plugin_there_is_nobody_to_ask():
    cluster = Cluster()
    frameworks = {DEFAULT: SimpleNamespace(fair_order=SimpleNamespace(reclaim=None))}
    assert Reclaimers.of(frameworks, cluster.forest, cluster.queue.waiting, cluster.queue.activate) is None


@pytest.mark.parametrize("read", ["pop", "peek", "has_ready"])
def test_every_look_at_the_next_job_first_wakes_those_who_may_reclaim(read):
    cluster = failed(plain("p"))
    cluster.advance(20 * SECOND)
    assert getattr(with_reclaim(cluster, {DEFAULT: Answers()}).queue, read)()


@pytest.mark.parametrize(
    ("answers", "place"),
    [
        ({DEFAULT: Answers()}, "backoff"),
        ({DEFAULT: Answers(has_moved=False)}, "parked"),
        ({DEFAULT: Answers(grants_right=False)}, "parked"),
        ({"other": Answers()}, "parked"),
        ({"other": Answers(), DEFAULT: Answers(has_moved=False)}, "backoff"),
        ({DEFAULT: Answers(grants_right=False, nominated=[pod("p")])}, "active"),
    ],
    ids=["a right", "no move", "no right", "a profile without it", "another profile sees the move", "victims gone"],
)
def test_a_parked_pod_is_woken_by_a_right_after_a_move(answers, place):
    cluster = with_reclaim(failed(plain("p")), answers)
    cluster.queue.peek()
    assert cluster.where == {"p": place}


def test_a_gated_pod_is_not_woken():
    cluster, answers = Cluster(), Answers()
    cluster.add_pod(pod("p", gates=1))
    with_reclaim(cluster, {DEFAULT: answers}).queue.peek()
    assert (cluster.where, answers.asked_for) == ({"p": "gated"}, [])


def test_a_gang_needs_the_right_to_its_whole_minimum():
    cluster, answers = gang(2), Answers()
    tree, place = cluster.queue.waiting.find_tree(pod("g0", "g").group_key)
    cluster.queue.waiting.requeue(tree, PARKED.strategy, place)
    with_reclaim(cluster, {DEFAULT: answers}).queue.peek()
    assert answers.asked_for == [times(Accounts(cluster.forest).vector(pod("g0", "g")), 2)]
