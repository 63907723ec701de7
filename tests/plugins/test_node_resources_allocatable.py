"""NodeResourcesAllocatable. The first rows restate those of upstream's table."""

from random import Random

import pytest

from gangsched import ConfigurationError
from tests.plugins.ported import GPU, config, engine_of, gang, named, node, pod

MIB = 1 << 20
BY_CPU = [{"name": "cpu", "weight": 1 << 30}, {"name": "memory", "weight": 1}]


def configured(**args):
    name = "NodeResourcesAllocatable"
    return config({"score": {"enabled": named(name), "disabled": named("*")}}, {"name": name, "args": args})


@pytest.mark.parametrize(
    ("sizes", "args", "scores"),
    [
        ([(4000, 10000), (4000, 10000)], {}, [0, 0]),
        ([(4000, 10000), (6000, 10000)], {"mode": "Least"}, [100, 0]),
        ([(4000, 10000), (6000, 10000)], {"mode": "Most"}, [0, 100]),
        ([(1000, 2000), (1005, 1000)], {"resources": BY_CPU}, [100, 0]),
        ([(1000, 2000), (1005, 1000)], {"resources": BY_CPU, "mode": "Most"}, [0, 100]),
        ([(n, n * MIB) for n in (1000, 2000, 3000)], {}, [100, 50, 0]),
        ([(n, n * MIB) for n in (1000, 2000, 3000)], {"mode": "Most"}, [0, 50, 100]),
        ([(1000, 3000 * MIB), (2000, 1000 * MIB)], {}, [0, 100]),  # a millicore weighs as much as a MiB
    ],
)
def test_scores(sizes, args, scores):
    nodes = [node(f"n{at}", cpu=f"{cpu}m", memory=memory) for at, (cpu, memory) in enumerate(sizes)]
    engine = engine_of(configured(**args), [*nodes, pod("load", 7, on="n0")])
    engine.apply(pod("p", 1))
    explained = sorted(engine.explain("p").nodes, key=lambda each: each.node)
    assert [each.total for each in explained] == scores


@pytest.mark.parametrize(
    ("args", "text"),
    [
        ({"resources": [{"name": "memory", "weight": -1}]}, r"resources\[0\].weight.*should be a positive value"),
        ({"resources": [{"name": "cpu"}]}, "weight of cpu should be a positive value"),
        ({"mode": "least"}, "mode.*Least"),
        ({"modes": "Most"}, "modes"),
    ],
)
def test_bad_arguments_are_refused(args, text):
    with pytest.raises(ConfigurationError, match=text):
        engine_of(configured(**args))


@pytest.mark.parametrize("seed", range(4))
def test_its_columns_choose_as_the_oracle_does(seed):
    draw = Random(seed)
    args = {
        "mode": draw.choice(("Least", "Most")),
        "resources": [{"name": GPU, "weight": 3000}, {"name": "cpu", "weight": 1}],
    }
    both = config(
        {"multiPoint": {"enabled": named("NodeResourcesAllocatable")}},
        {"name": "NodeResourcesAllocatable", "args": args},
    )
    steps = [[node(f"n{index}", draw.choice((2, 4, 8, 16)), cpu=draw.choice((8, 12, 64))) for index in range(8)]]
    steps += [gang(f"g{n}", draw.randint(1, 5), draw.choice((1, 2, 4)), requests={"cpu": 2}) for n in range(6)]
    fast, oracle = engine_of(both, *steps), engine_of(both, *steps, oracle=True)
    assert dict(fast.bindings) == dict(oracle.bindings) != dict(engine_of(None, *steps).bindings)
