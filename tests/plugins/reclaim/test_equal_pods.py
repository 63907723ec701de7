"""Equal pods get equal decisions, however they were made."""

import pickle
import weakref
from functools import cache
from types import MappingProxyType

import pytest
from attrs import evolve, fields

from gangsched import Bind, Engine, Evict
from gangsched_framework.equal_specs import with_shared_specs
from gangsched_framework.objects import Pod
from gangsched_framework.pod_spec import Container, PodSpec, Toleration
from tests.budget import seeds
from tests.plugins.queue_sort.elastic import GPU, gang, node, queue
from tests.plugins.reclaim import racks
from tests.plugins.reclaim.borrowers import reclaim, running

SEED = 33
"""In this story, a search that tells equal specs apart evicts 14 pods, and not 11."""


def moves(log):
    return [(time, type(each), each.pod, each.node) for time, each in log if isinstance(each, Bind | Evict)]


@cache
def with_one_spec(seed):
    return racks.play(racks.start(seed), racks.with_one_spec(racks.draw(seed)))


def with_a_rank(pod):
    limits = {GPU: pod.incoming.requested.get(GPU)}
    env = [{"name": "RANK", "value": pod.name}]
    container = {"name": "main", "image": "train", "env": env, "resources": {"limits": limits}}
    spec = {"containers": [container], "priority": pod.priority, "schedulingGroup": {"podGroupName": pod.group_name}}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": pod.name}, "spec": spec}


MAKERS = {
    "a builder for each child": lambda pod: pod,
    "classes": lambda pod: evolve(pod, spec=PodSpec(tuple(map(evolve, pod.spec.containers)))),
    "pickles": lambda pod: pickle.loads(pickle.dumps(pod)),
    "manifests": with_a_rank,
}


@pytest.mark.quick(only=["a builder for each child"])
@pytest.mark.parametrize("maker", MAKERS)
def test_the_victims_are_those_for_one_shared_spec(maker):
    cluster, *trees = racks.draw(SEED)
    trees = [[MAKERS[maker](obj) if isinstance(obj, Pod) else obj for obj in tree] for tree in trees]
    log = racks.play(racks.start(SEED), [cluster, *trees])
    assert sum(isinstance(each, Evict) for _, each in log) == 11
    assert moves(log) == moves(with_one_spec(SEED))


def test_pods_that_arrive_after_a_load_equal_those_of_the_checkpoint(tmp_path):
    cluster, *trees = racks.with_one_spec(racks.draw(SEED))
    early = [obj for tree in trees for obj in tree if isinstance(obj, Pod)][::2]
    late = [[obj for obj in tree if obj not in early] for tree in trees]
    engine = racks.start(SEED)
    engine.apply(cluster, early)
    engine.save(tmp_path / "engine.json")
    loaded = Engine.load(tmp_path / "engine.json")
    log = racks.play(loaded, late)
    assert log == racks.play(engine, late)
    assert any(isinstance(each, Evict) for _, each in log)


@pytest.mark.parametrize("seed", seeds(2, 60))
def test_random_stories_have_the_same_decisions_and_messages(seed):
    assert racks.play(racks.start(seed), racks.with_specs(racks.draw(seed), evolve)) == with_one_spec(seed)


def test_why_counts_equal_pods_together():
    """Each pod alone would find a GPU, but together they lack GPUs. Queue a exceeds only its share of CPU."""
    others = [*running(gang("a", "a", 1, 1, cpu=60), "n0"), *running(gang("c", "c", 1, 1, gpu=7), "n0")]
    cluster = [node("n0", 8), queue("a"), queue("b"), evolve(queue("c"), reclaimable=False), *others]
    steps = [cluster, gang("j", "b", 2, 2, gpu=1, cpu=1)]
    shared, separate = (reclaim(*each, policy="drf")[0].why("j") for each in (steps, racks.with_specs(steps, evolve)))
    assert "not reclaimable" in str(shared)
    assert str(separate) == str(shared)


def kinds(*specs):
    return len({pod.spec for pod in with_shared_specs([Pod("default", "p", "p", spec) for spec in specs])})


def test_the_order_of_keys_and_the_type_of_a_collection_do_not_count():
    one = PodSpec((Container("c", requests={"cpu": 1, "memory": 2}),), tolerations=(Toleration("t"),))
    requests = MappingProxyType({"memory": 2, "cpu": 1})
    assert kinds(one, PodSpec([Container("c", requests=requests)], tolerations=[Toleration("t")])) == 1


def test_every_field_counts():
    specs = {each.name: PodSpec() for each in fields(PodSpec) if each.init}
    for name, spec in specs.items():
        object.__setattr__(spec, name, "other")
    assert kinds(PodSpec(), PodSpec(node_selector={}), *specs.values()) == len(specs) + 2


def test_no_spec_is_kept():
    specs = [PodSpec(), PodSpec()]
    assert kinds(*specs) == 1
    references = list(map(weakref.ref, specs))
    specs.clear()
    assert [each() for each in references] == [None, None]
