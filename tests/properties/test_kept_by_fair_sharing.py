"""Computes afresh what Reclaim and the fair sorts keep. ``accelerators=False`` does not switch these values off."""

from functools import partial
from random import Random

import pytest
from attrs import evolve

from gangsched import Engine
from gangsched_framework.accounting.vectors import total_of
from gangsched_framework.objects import DEFAULT_SCHEDULER, QUEUE_NAME
from gangsched_framework.state.hierarchy import FIRM_PRIORITY
from gangsched_plugins.fairshare.gate import TenantGate
from gangsched_plugins.fairshare.hdrf_book import HIERARCHY, HIERARCHY_WEIGHTS, HdrfBook
from gangsched_plugins.reclaim.harm import Harm
from gangsched_plugins.reclaim.room import RoomMaker
from gangsched_plugins.reclaim.victims import ANY_BREAKAGE, NO_VICTIMS, Breakage, Candidates
from tests.budget import seeds
from tests.plugins.queue_sort.elastic import gang, node, play, queue
from tests.plugins.reclaim import racks


@pytest.fixture
def after_each(monkeypatch):
    """Call ``agrees`` with the result and the arguments of each call of a method. All answers must be True."""
    answers = []  # the engine would turn a failed assertion into a plugin's Error

    def watch(owner, name, agrees):
        method = getattr(owner, name)

        def watched(*args, **keywords):
            result, at = method(*args, **keywords), len(answers)
            answers.append((name, "raised"))
            answers[at] = name, agrees(result, *args, **keywords)
            return result

        monkeypatch.setattr(owner, name, watched)

    yield watch
    assert answers
    assert [each for each in answers if each[1] is not True] == []


def play_with_a_search_for_victims(seed):
    """Play a story, and then add a small gang. Both trees may exceed their queue's share, and so search for nothing."""
    small = gang("small", "b", 2, 2, gpu=4)
    racks.play(racks.start(seed), [*racks.draw(seed), [], [], small])


def are_the_fresh_costs(costs, maker, domains, pods, names, room):
    rooms = {domain: next(maker._for_pods(pods, domain, room), None) for domain in domains}
    return costs == {domain: maker.harm.cost(room.victims, found.victims) for domain, found in rooms.items() if found}


@pytest.mark.quick(seeds=[0, 5, 9])  # between them, a margin, a budget and a job's other victims each change a cost
@pytest.mark.parametrize("seed", seeds(12, 100))
def test_the_cost_of_room_in_each_domain(seed, after_each):
    def with_few_broken_jobs(_, maker, tree, plan):
        """A search has such a limit only for a job's later turns, which the stories seldom reach."""
        if maker.breakage == ANY_BREAKAGE and not maker.steps:
            list(evolve(maker, breakage=Breakage(2, 2)).proposals(tree, plan))
        return True

    after_each(RoomMaker, "_costs_in", are_the_fresh_costs)
    after_each(RoomMaker, "proposals", with_few_broken_jobs)
    play_with_a_search_for_victims(seed)


def effect(victims):
    return victims and (victims.gone, victims.freed, victims.losses, victims.disruptions, victims.broken)


def weighs_as_each_pod_alone(_, candidates, running, right):
    return effect(candidates.alone.get(running)) == effect(candidates.add(NO_VICTIMS, running, right))


def adds_as_one_by_one(result, candidates, victims, pods, right, breakage=ANY_BREAKAGE):
    for running in pods:
        more = candidates.add(victims, running, right)
        victims = more if more and breakage.allows(more) else victims
    return result.pods == victims.pods


def has_the_harm_of_each_pod(_, harm, candidates, *others):
    fresh = partial(harm.cost, NO_VICTIMS)
    return all(
        harm.alone(each) == fresh(evolve(victims, pods=tuple(candidates.victim(each).pods)))
        for each, victims in candidates.alone.items()
    )


@pytest.mark.quick(only=["0"])
@pytest.mark.parametrize("seed", seeds(8, 100))
def test_the_pods_that_only_go_together(seed, after_each):
    after_each(Candidates, "_consider", weighs_as_each_pod_alone)
    after_each(Candidates, "add_all", adds_as_one_by_one)
    after_each(Harm, "__init__", has_the_harm_of_each_pod)
    play_with_a_search_for_victims(seed)


def reserved_beside(job, accounts, nominator):
    return total_of(
        accounts.vector(pod)
        for name in nominator.nodes()
        for pod in nominator.nominated_pods(name)
        if (other := accounts.job_of(pod.key)) and other is not job and other.tenant is job.tenant
        if other.priority >= job.priority or pod.priority == FIRM_PRIORITY
    )


@pytest.mark.parametrize("plugins", [[], ["Reclaim"]], ids=["by priority", "firm"])
@pytest.mark.parametrize("seed", seeds(2, 20))
def test_what_nominated_pods_reserve_of_a_limit(seed, plugins):
    rng, engine = Random(seed), Engine(policy="proportion", plugins=plugins, on_warning=lambda _: None)
    jobs = [gang(f"j{at}", "a", 3, 3, priority=at % 3, gpu=at + 1) for at in range(4)]
    engine.apply(node("n0", 8), node("n1", 8), queue("a"), queue("b"), *jobs)
    handle = engine.core.frameworks[DEFAULT_SCHEDULER]._handle
    accounts, nominator = handle.accounts, handle.nominations
    gate, seen = TenantGate(accounts, None, nominations=nominator), set()
    for _ in range(80):
        group, *pods = rng.choice(jobs)
        pod, step = rng.choice(pods), rng.randrange(6)
        if step == 0:
            engine.apply(evolve(group, annotations={QUEUE_NAME: rng.choice("ab")}))
        elif step == 1:
            accounts.drop(pod.key)
        elif step == 2:
            accounts.see(pod, False)
        else:
            nominator.add(pod, rng.choice(("n0", "n1", "")))
        for job in accounts.jobs.values():
            assert gate._nominees.reserved(job) == reserved_beside(job, accounts, nominator)
            seen.add(gate._nominees.reserved(job))
    assert len(seen) > 2


@pytest.mark.parametrize("seed", seeds(8, 40))
def test_the_first_queue_on_whose_path_another_lies(seed, after_each):
    rng = Random(seed)
    paths = {f"q{at:02}": "/".join(rng.choices("xyz", k=rng.randint(1, 4))) for at in range(16)}

    def is_the_first_of_all_pairs(text, book, name, *_):
        own = paths.get(name, name)
        others = [
            each for each, path in paths.items() if each < name and (own.startswith(path) or path.startswith(own))
        ]
        return text == (f"queue {name}: its hierarchy lies on the path of queue {others[0]}" if others else "")

    def placed(name):
        weights = "1/1" + "/1" * paths[name].count("/")
        return evolve(queue(name), annotations={HIERARCHY: f"root/{paths[name]}", HIERARCHY_WEIGHTS: weights})

    after_each(HdrfBook, "_conflict", is_the_first_of_all_pairs)
    play([node("n0", 8), *map(placed, paths), *gang("j", "q00", 1, 1)], policy="hdrf")
