"""A tree with spare replicas can do without all the pods that ``why`` says it can. A count of the rest checks that."""

import random
import re
from collections import Counter

import pytest
from attrs import frozen

from gangsched import Engine
from tests.budget import seeds
from tests.tree_builders import gang, node, tree

SENTENCES_PER_SEED = 8
MOST_TREES = 500


@frozen
class Role:
    name: str
    replicas: int
    least_replicas: int
    pods: int
    least_pods: int

    def objects(self):
        names = (f"{self.name}-{at}" for at in range(self.replicas))
        gangs = (gang(name, *[8] * self.pods, minimum=self.least_pods) for name in names)
        return tree(self.name, self.least_replicas, *gangs)

    def has_minimum_without(self, pods):
        missing = Counter(name.rpartition("-")[0] for name in pods)
        left = [self.pods - missing[f"{self.name}-{at}"] for at in range(self.replicas)]
        return sum(count >= self.least_pods for count in left) >= self.least_replicas


def draw_role(rng, name):
    replicas = rng.randint(1, 3)
    pods = rng.randint(1, 3)
    least_pods = rng.choice((pods, pods, rng.randint(1, pods)))
    return Role(name, replicas, rng.randint(1, replicas), pods, least_pods)


def called_optional(roles, least_roles, nodes):
    engine = Engine()
    engine.apply([node(f"n{at}") for at in range(nodes)])
    engine.apply(tree("serve", least_roles, *(role.objects() for role in roles)))
    engine.run()
    if engine.bindings:
        return []
    (answer,) = engine.why()
    said = re.search(r"first places (.*), which it can do without", answer.summary)
    return re.findall(r"[a-z]-\d-\d", said[1]) if said else []


@pytest.mark.parametrize("seed", seeds(4, 40))
def test_a_tree_has_its_minimum_without_the_pods_that_why_calls_optional(seed):
    rng = random.Random(seed)
    checked = 0
    for _ in range(MOST_TREES):
        roles = [draw_role(rng, name) for name in "abc"[: rng.randint(2, 3)]]
        least_roles = rng.randint(2, len(roles))
        sizes = sorted(role.least_replicas * role.least_pods for role in roles)
        nodes = sum(sizes[:least_roles]) + rng.randint(0, 2)
        optional = called_optional(roles, least_roles, nodes)
        whole_roles = sum(role.has_minimum_without(optional) for role in roles)
        assert whole_roles >= least_roles, (roles, nodes, optional)
        checked += bool(optional)
        if checked == SENTENCES_PER_SEED:
            break
    assert checked == SENTENCES_PER_SEED
