"""Water-filling over many instants equals the readable form, bit for bit."""

import random

import numpy as np
import pytest

from gangsched.replay.playing.deserved import deserved_over_time
from gangsched_plugins.fairshare.amounts import Amounts
from gangsched_plugins.fairshare.deserved import Claim, divide

NAMES = ("cpu", "memory", "nvidia.com/gpu", "pods")


def amounts(vector):
    return Amounts.named({name: amount for name, amount in zip(NAMES, vector, strict=True) if amount})


@pytest.mark.parametrize("seed", range(20))
def test_every_instant_is_divided_as_proportion_divides_it(seed):
    draw = random.Random(seed)
    total = [96_000, 768 << 30, draw.choice([0, 8000, 64_000]), draw.choice([7, 880])]
    weights = [draw.randint(1, 7) for _ in range(draw.randint(1, 12))]
    most = [draw.choice([1, each // 4, each]) or 8000 for each in total[:3]]
    requests = np.zeros((len(weights), 4, 15))
    for queue, instant in np.ndindex(len(weights), 15):
        if draw.random() < 0.7:
            requests[queue, :, instant] = *map(draw.randrange, most), draw.randint(1, 200)
    found = deserved_over_time(np.array(total, float), np.array(NAMES) != "pods", np.array(weights, float), requests)
    for instant in range(15):
        asked = enumerate(requests[..., instant].tolist())
        claims = [Claim(str(at), weights[at], amounts(each), amounts(total)) for at, each in asked if any(each)]
        expected = np.zeros((len(weights), 4))
        for at, part in divide(amounts(total), claims).deserved.items():
            expected[int(at)] = [part.get(name) for name in NAMES]
        assert found[..., instant].tolist() == expected.tolist()
