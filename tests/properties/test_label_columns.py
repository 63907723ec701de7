"""Node selectors read a column for each label. An engine decides with them as it does without accelerators."""

from random import Random

import pytest

from gangsched import Engine
from tests.budget import seeds
from tests.properties.cores import small_limits

HOST, NAME = "kubernetes.io/hostname", "metadata.name"
REQUIRED, PREFERRED = (
    "requiredDuringSchedulingIgnoredDuringExecution",
    "preferredDuringSchedulingIgnoredDuringExecution",
)
NAMES = [f"n{at}" for at in range(9)]
LABELS = {"zone": ["a", "b", "c"], "pool": ["x", "y", ""], "driver": ["5", "007", "12", "new"]}
VALUES = LABELS | {HOST: NAMES, "nowhere": ["a"]}
OPERATORS = ("In", "NotIn", "Exists", "DoesNotExist", "Gt", "Lt")
IMAGES = ["a:1", "b:1", "c:1"]
TAINT = {"key": "spot", "effect": "NoSchedule"}


def manifest(kind, name, labels, **rest):
    return {"apiVersion": "v1", "kind": kind, "metadata": {"name": name, "labels": labels}, **rest}


def node(dice, name):
    labels = {key: dice.choice(values) for key, values in LABELS.items() if dice.random() < 0.8}
    images = [{"names": [image], "sizeBytes": 900 * 2**20} for image in IMAGES if dice.random() < 0.3]
    status = {"allocatable": {"cpu": "64", "memory": "64Gi", "pods": "110"}, "images": images}
    spec = {"taints": [TAINT] if dice.random() < 0.3 else []}
    return manifest("Node", name, labels | {HOST: name}, spec=spec, status=status)


def requirement(dice, operator):
    if operator in ("Gt", "Lt"):
        return {"key": "driver", "operator": operator, "values": [dice.choice(["5", "7", "12"])]}
    key = dice.choice(list(VALUES))
    values = dice.choices([*VALUES[key], "other"], k=dice.randint(1, 3)) if operator in ("In", "NotIn") else []
    return {"key": key, "operator": operator, "values": values}


def term(dice, operator):
    """A term with this operator, and perhaps with a second requirement and one on the node's name."""
    operators = [operator, *dice.sample(OPERATORS, dice.randint(0, 1))]
    found = {"matchExpressions": [requirement(dice, each) for each in operators]}
    if dice.random() < 0.3:
        found["matchFields"] = [{"key": NAME, "operator": dice.choice(["In", "NotIn"]), "values": [dice.choice(NAMES)]}]
    return found


def affinity(dice, operator):
    found = {}
    if dice.random() < 0.8:
        other_terms = dice.choice([[], [], [{}], [term(dice, "In")]])
        found[REQUIRED] = {"nodeSelectorTerms": [term(dice, operator), *other_terms]}
    if dice.random() < 0.6:
        found[PREFERRED] = [{"weight": dice.randint(1, 100), "preference": term(dice, operator)} for _ in range(2)]
    return found


def replicas(dice, app, operator):
    container = {"name": "main", "image": dice.choice(IMAGES), "resources": {"requests": {"cpu": "1"}}}
    spec = {"containers": [container], "affinity": {"nodeAffinity": affinity(dice, operator)}}
    if dice.random() < 0.3:
        spec["nodeSelector"] = {"pool": dice.choice(LABELS["pool"])}
    if dice.random() < 0.3:
        spec["tolerations"] = [TAINT]
    if dice.random() < 0.6:
        constraint = {
            "maxSkew": 1,
            "topologyKey": dice.choice(["zone", "pool", HOST]),
            "whenUnsatisfiable": dice.choice(["DoNotSchedule", "DoNotSchedule", "ScheduleAnyway"]),
            "labelSelector": {"matchLabels": {"app": app}},
            "nodeAffinityPolicy": dice.choice(["Honor", "Honor", "Ignore"]),
            "nodeTaintsPolicy": dice.choice(["Honor", "Ignore"]),
        }
        spec["topologySpreadConstraints"] = [constraint]
    return [manifest("Pod", f"{app}-{at}", {"app": app}, spec=spec) for at in range(dice.randint(1, 4))]


def config_with_added_affinity():
    not_first = {"matchFields": [{"key": NAME, "operator": "NotIn", "values": [NAMES[0]]}]}
    zoned = {"matchExpressions": [{"key": "zone", "operator": "Exists"}]}
    added = {REQUIRED: {"nodeSelectorTerms": [not_first]}, PREFERRED: [{"weight": 30, "preference": zoned}]}
    return {
        "apiVersion": "kubescheduler.config.k8s.io/v1",
        "kind": "KubeSchedulerConfiguration",
        "profiles": [{"pluginConfig": [{"name": "NodeAffinity", "args": {"addedAffinity": added}}]}],
    }


def outcome(engine):
    engine.run_ready()
    waiting = {key: pod.status for key, pod in engine.cluster.pods.items() if not pod.node_name}
    return dict(engine.bindings), waiting


def relabel_nodes(dice, *engines):
    """Give three nodes other labels, taints and images. The rows of the node table stay."""
    edited = [node(dice, name) for name in dice.sample(sorted(engines[0].cluster.nodes), 3)]
    for engine in engines:
        engine.apply(edited)


def delete_node(dice, *engines):
    """Delete a node, which renumbers the rows."""
    name = dice.choice(sorted(engines[0].cluster.nodes))
    for engine in engines:
        engine.delete(f"node/{name}")


@pytest.mark.parametrize("has_added_affinity", [False, True])
@pytest.mark.parametrize("seed", seeds(4, 40))
def test_selectors_decide_alike_through_changed_nodes_forks_and_checkpoints(seed, has_added_affinity, tmp_path):
    dice = Random(f"{seed} {has_added_affinity}")
    config = config_with_added_affinity() if has_added_affinity else None
    fast, plain = Engine(config), Engine(config, accelerators=False)
    nodes = [node(dice, name) for name in NAMES]
    fast.apply(nodes)
    plain.apply(nodes)

    def place_pods_of_each_operator(prefix, *engines):
        pods = [pod for operator in OPERATORS for pod in replicas(dice, f"{prefix}-{operator.lower()}", operator)]
        for engine in engines:
            engine.apply(pods)
        expected, *others = map(outcome, engines)
        assert all(other == expected for other in others)

    with small_limits():
        place_pods_of_each_operator("first", plain, fast)
        relabel_nodes(dice, plain, fast)
        place_pods_of_each_operator("relabelled", plain, fast)
        delete_node(dice, plain, fast)
        place_pods_of_each_operator("deleted", plain, fast)

        # The forks change their nodes first, which must not reach the columns of their origin.
        forks = plain.fork(), fast.fork()
        relabel_nodes(dice, *forks)
        place_pods_of_each_operator("forked", *forks)
        place_pods_of_each_operator("origin", plain, fast)

        fast.save(tmp_path / "engine.json")
        loaded = Engine.load(tmp_path / "engine.json")
        place_pods_of_each_operator("loaded", plain, fast, loaded)

    bound, waiting = outcome(fast)
    assert bound
    assert waiting


def test_only_terms_that_all_name_their_nodes_lose_the_columns():
    def fallbacks(*operators):
        terms = [{"matchFields": [{"key": NAME, "operator": each, "values": ["n0"]}]} for each in operators]
        rules = {"nodeAffinity": {REQUIRED: {"nodeSelectorTerms": terms}}}
        spec = {"containers": [{"name": "main", "image": "a:1"}], "affinity": rules}
        engine = Engine()
        engine.apply([node(Random(0), name) for name in NAMES], manifest("Pod", "p", {}, spec=spec))
        engine.run_ready()
        return engine.core.columns.fallbacks

    assert fallbacks("NotIn") == fallbacks("In", "NotIn") == {}
    assert fallbacks("In") == {"NodeAffinity": 1}
