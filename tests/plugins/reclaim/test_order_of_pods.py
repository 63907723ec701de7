"""A job's victims do not depend on earlier jobs that had the same kinds of pods in another order."""

from attrs import evolve

from gangsched_framework import next_step
from tests.plugins.queue_sort.elastic import composite, gang, node, play, queue
from tests.plugins.reclaim.borrowers import running


def full_cluster():
    """Two racks of 36 nodes. Queue c has the best victims, on the last nodes, but a search covers only 64 nodes."""
    objects = [queue("a", 20), queue("b", 20), queue("c"), *gang("hungry", "b", 1, 1, gpu=999)]
    for rack in "xy":
        for at in range(36):
            name = f"{rack}{at:02}"
            objects += [node(name, 8, rack), *running(gang(name, "a" if at < 30 else "c", 1, 1, gpu=8), name)]
    return play(objects, policy="proportion", plugins=["Reclaim"])[0]


def job(name, racks):
    """A gang with a pod for each of the racks, in this order."""
    group, *pods = gang(name, "b", 2, 2, gpu=8)
    specs = [evolve(pods[0].spec, node_selector={"rack": rack}) for rack in racks]
    return [group, *(evolve(pod, spec=spec) for pod, spec in zip(pods, specs, strict=True))]


def victims(engine, *objects):
    engine.apply(*objects)
    engine.run()
    return sorted(engine.evicted)


def test_another_engine_of_the_process_does_not_matter():
    def of_tree(racks):
        return victims(full_cluster(), composite("j", "b", 1), job("j-c", racks))

    next_step._shared.cache_clear()
    alone = of_tree("yx")
    next_step._shared.cache_clear()
    assert of_tree("xy") != alone
    assert of_tree("yx") == alone


def test_a_fork_has_the_victims_of_its_engine():
    engine = full_cluster()
    assert len(victims(engine, job("one", "xy"))) == 2
    fork = engine.fork()
    assert victims(engine, job("two", "yx")) == victims(fork, job("two", "yx"))
    assert len(engine.evicted) == 4
