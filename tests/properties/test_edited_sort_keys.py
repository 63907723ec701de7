"""An edited gang gets its new place in activeQ, at a cost that is linear in its members."""

import pytest

from gangsched import Engine, make_node, make_pod_group, make_pods


@pytest.mark.parametrize("forks", [False, True])
def test_editing_every_member_computes_one_sort_key(forks):
    asked = []

    class SmallestFirst:
        stable_key = True

        def sort_key(self, job):
            asked.append(job.key)
            return (job.requests.milli_cpu,)

    def members(gang, cpu):
        return make_pods(20, gang).requests(cpu=cpu).in_group(gang).obj()

    engine = Engine(plugins=[SmallestFirst], retry="backoff")
    engine.apply(make_node("n").capacity(cpu=40, pods=110).obj())
    engine.apply([make_pod_group(gang).min_count(20).obj() for gang in "ab"], members("a", 2), members("b", 3))
    asked.clear()
    engine.apply(members("b", 1))
    engine = engine.fork() if forks else engine
    engine.step()
    assert set(engine.bindings) == {pod.key for pod in members("b", 1)}
    assert len(asked) == 1
