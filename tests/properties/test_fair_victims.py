"""Kueue's fair search for victims, on random cohort trees: with and without its fast path, and beside a naive one."""

from collections import Counter
from fractions import Fraction
from random import Random

import pytest

from gangsched.documents.kueue_configuration import FINAL_SHARE, INITIAL_SHARE
from gangsched.host.kueue import fair_sharing
from gangsched.host.kueue.fair_sharing import fair_victims
from gangsched.host.kueue.preemption import Preemptor, restore
from gangsched.host.kueue.quota import Queue, build_trees
from gangsched.host.kueue.workload import Workload
from gangsched.manifests.kueue.store import READERS
from tests.budget import steps

FLAVORS, RESOURCES = ("a", "b"), ("gpu", "memory")
STRATEGIES = ((FINAL_SHARE, INITIAL_SHARE), (FINAL_SHARE,), (INITIAL_SHARE,))


def _spec(draw, nominal_quotas):
    def quota(name):
        limits = draw.choice([{}] * 6 + [{"borrowingLimit": 4}, {"lendingLimit": 0}])
        return {"name": name, "nominalQuota": draw.choice(nominal_quotas), **limits}

    flavors = [{"name": name, "resources": [*map(quota, RESOURCES)]} for name in FLAVORS]
    return {
        "fairSharing": {"weight": draw.choice([1, 1, 1, 1, 1, 3, "500m", 0])},
        "resourceGroups": [{"coveredResources": [*RESOURCES], "flavors": flavors}],
    }


def _workload(draw, serial):
    flavor = draw.choice("aaab")
    resources = draw.choice([RESOURCES, RESOURCES[:1], RESOURCES[1:]])
    usage = {(flavor, name): draw.choice([1, 1, 2, 3]) for name in resources}
    return Workload(f"w{serial}", "", serial, serial, priority=draw.randrange(2), admission=serial, usage=usage)


def full_tree(draw):
    """Small amounts make equal shares common. Workloads are admitted as long as they fit."""
    parents = draw.choice([{}, {"left": "root", "right": "root"}, {"left": "root", "right": "left"}])
    cohorts = {
        name: READERS["Cohort"](name, {"parentName": parent, **_spec(draw, [0, 0, 2])})
        for name, parent in parents.items()
    }
    specs = []
    for number in range(draw.randint(3, 8)):
        preemption = {
            "withinClusterQueue": draw.choice(["Never", "Never", "LowerPriority"]),
            "reclaimWithinCohort": draw.choice(["Any", "Any", "Any", "LowerPriority", "Never"]),
        }
        spec = {"cohortName": draw.choice(["root", *parents]), "preemption": preemption, **_spec(draw, [0, 1, 1, 6])}
        specs.append(READERS["ClusterQueue"](f"q{number}", spec))
    queues = list(build_trees(specs, cohorts).values())
    for serial in range(40):
        queue, workload = draw.choice(queues), _workload(draw, serial)
        if queue.fits(workload.usage):
            queue.admitted[workload] = None
            queue.charge(workload.usage)
    return queues


def preemptors(draw):
    for queue in full_tree(draw):
        workload = _workload(draw, 100)
        if short := [key for key, amount in workload.usage.items() if amount > queue.free(key)]:
            yield Preemptor(workload, queue, workload.usage, short)


def exact_share(node):
    parts = [Fraction(0)]
    for name in RESOURCES:
        borrowed = sum(max(0, node.used[flavor, name] - node.total[flavor, name]) for flavor in FLAVORS)
        if lendable := sum(node.parent.capacity((flavor, name)) for flavor in FLAVORS):
            parts.append(Fraction(borrowed, lendable))
    return (False, max(parts) / node.weight) if node.weight else (max(parts) > 0, max(parts))


class NaiveSearch:
    """Lists all candidates first, and computes every share afresh each time that it chooses a queue."""

    def __init__(self, preemptor):
        self.preemptor, self.own, self.above = preemptor, preemptor.queue, list(preemptor.queue.path())
        self.released = []

    def victims(self, strategies):
        preemptor, own = self.preemptor, self.own
        queues = [queue for queue in own.root.queues() if queue is own or queue.borrows(preemptor.short)]
        left = {queue: sorted(preemptor.candidates_in(queue), key=preemptor.order) for queue in queues}
        refused = {}
        with own.charged(preemptor.usage):
            fits = self.first_pass(left, refused, strategies[0]) or (len(strategies) > 1 and self.second_pass(refused))
        if fits:
            return preemptor.fewest_of(self.released, may_borrow=True)
        restore(self.released)
        return []

    def first_pass(self, left, refused, strategy):
        is_within_nominal = not self.own.borrows(self.preemptor.short)
        while queue := self.highest(self.own.root, left):
            while left[queue]:
                victim = left[queue].pop(0)
                if queue is self.own or is_within_nominal or self.allows(strategy, victim):
                    if self.fits_without(victim):
                        return True
                    break
                refused.setdefault(queue, []).append(victim)
        return False

    def second_pass(self, left):
        while queue := self.highest(self.own.root, left):
            victim = left.pop(queue)[0]
            if self.allows(INITIAL_SHARE, victim) and self.fits_without(victim):
                return True
        return False

    def highest(self, node, left):
        if isinstance(node, Queue):
            return node if left.get(node) else None
        children = [child for child in node.children if child.borrows(list(child.used)) or child in self.above]
        shares = {child: exact_share(child) for child in children if self.highest(child, left)}
        tied = [child for child, share in shares.items() if share == max(shares.values())]
        if cohorts := [child for child in tied if not isinstance(child, Queue)]:
            return self.highest(cohorts[-1], left)
        return min(tied, key=lambda queue: self.preemptor.order(left[queue][0]), default=None)

    def allows(self, strategy, victim):
        theirs = next(node for node in victim.queue.path() if node.parent in self.above)
        ours = exact_share(next(node for node in self.above if node.parent is theirs.parent))
        if strategy == INITIAL_SHARE:
            return ours < exact_share(theirs)
        with victim.queue.charged(victim.workload.usage, -1):
            return ours <= exact_share(theirs)

    def fits_without(self, victim):
        victim.release()
        self.released.append(victim)
        with self.own.charged(self.preemptor.usage, -1):
            return self.preemptor.fits(may_borrow=True)


@pytest.mark.parametrize("seed", range(4))
def test_the_fast_the_plain_and_a_naive_search_find_the_same_victims(seed):
    draw, seen = Random(seed), Counter()
    for _ in range(steps(75, 150)):
        strategies = draw.choice(STRATEGIES)
        for preemptor in preemptors(draw):
            expected = NaiveSearch(preemptor).victims(strategies)

            assert fair_victims(preemptor, strategies, oracle=True) == expected
            assert fair_victims(preemptor, strategies, oracle=False) == expected
            with preemptor.queue.charged(preemptor.usage):
                seen["skipped"] += fair_sharing._Search(preemptor).is_hopeless()
            seen["evicts"] += bool(expected)
    assert min(seen["skipped"], seen["evicts"]) > 20
