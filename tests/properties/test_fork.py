"""Fork, pickle or save at any step of a random story: parent and copy then decide like a core that never forked."""

import json
import pickle
from random import Random

import pytest

from gangsched import Host
from gangsched.checkpoint.codec import decode, encode
from tests.properties.cores import draw_cores, small_limits
from tests.properties.fair_story import FAIR_RULES, TIERS, FairStory, fair_cores
from tests.properties.objects import Variety, one_in
from tests.properties.same import assert_same_state
from tests.properties.story import RULES, Story

WAYS = {
    "fork": lambda state: state,
    "pickle": lambda state: pickle.loads(pickle.dumps(state)),
    "save": lambda state: decode(json.loads(json.dumps(encode(state)))),
}


def put(story, at, core):
    host = Host(core)
    host.bind_call, host.evict = story._answer_of(host), story._leave
    story.cores[at : at + 1], story.hosts[at : at + 1] = [core], [host]


def tell(story, new_core, rules, way, rng, steps):
    """Core 0 never forks. Cores 1 and 2 are replaced by copies of each other; the story compares all three."""
    put(story, 1, new_core())
    put(story, 2, new_core())
    for _ in range(3):
        story.a_node_appears(rng)
    with small_limits():
        for _ in range(steps):
            rng.choice(rules)(story, rng)
            if not story.stage and one_in(rng, 8):
                parent, copy = rng.choice((1, 2)), new_core()
                copy.restore_state(WAYS[way](story.cores[parent].export_state()))
                assert_same_state(story.core, copy)
                put(story, 3 - parent, copy)
                story.count("copies")
            story.check()
    return story.counts


def plain_story(way, seed, steps):
    def new_core():
        return draw_cores(Random(seed), oracle=False)[0]

    rng = Random(f"{way}:{seed}")
    return tell(Story([new_core()], Variety.draw(rng), period=10), new_core, RULES, way, rng, steps)


def fair_story(way, tiers, seed, steps):
    rng = Random(f"{way}:{tiers}:{seed}")
    story = FairStory(tiers, Variety.draw(rng))
    story.period = 10
    return tell(story, lambda: fair_cores(tiers, oracle=False)[0], FAIR_RULES, way, rng, steps)


@pytest.mark.parametrize("way", WAYS)
def test_copies_decide_like_a_core_that_never_forked(way):
    counts = [plain_story(way, seed, 120) for seed in range(4)]
    assert all(sum(each.get(what, 0) for each in counts) > 3 for what in ("copies", "cycles", "bindings"))


@pytest.mark.parametrize("tiers", ["proportion", "capacity tree", "hdrf"])
def test_copies_under_fair_sharing(tiers):
    assert fair_story("save", tiers, 0, 100)["copies"]


@pytest.mark.slow
@pytest.mark.parametrize("way", ["fork", "save"])
@pytest.mark.parametrize("seed", range(10, 70))
def test_long_stories(way, seed):
    assert plain_story(way, seed, 300)["copies"]
    assert fair_story(way, list(TIERS)[seed % len(TIERS)], seed, 150)["copies"]
