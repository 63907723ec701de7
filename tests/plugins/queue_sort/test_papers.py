"""The examples of the papers on DRF (Ghodsi et al., NSDI 2011) and H-DRF (Bhattacharya et al., SoCC 2013).

Each user is a queue with more tasks than fit: either a job for each task, or one elastic gang.
"""

import pytest

from gangsched import Engine
from gangsched_framework.objects import QUEUE_NAME, Queue
from gangsched_framework.testing import make_node, make_pod, make_pod_group, make_pods
from tests.budget import in_ci
from tests.plugins.queue_sort.elastic import by_job, gang

CPU, GPU = dict(cpu=1), dict(gpu=1)
RESCALING = {"n1/n11": GPU, "n2/n21": CPU, "n2/n22": GPU}
BLOCKED = {"n1/n11": CPU, "n2/n21": CPU, "n3/n31": CPU, "n3/n32": GPU, "n4/n41": GPU}


def user(path, request, tasks, is_elastic):
    name, levels = path.split("/")[-1], len(path.split("/"))
    hierarchy = {"volcano.sh/hierarchy": f"root/{path}", "volcano.sh/hierarchy-weights": "1" + "/1" * levels}
    singles = make_pods(tasks, name).requests(**request).annotation(QUEUE_NAME, name).obj()
    return [Queue(name, annotations=hierarchy), *(gang(name, name, tasks, 1, **request) if is_elastic else singles)]


def cluster(policy, nodes=1, **size):
    engine = Engine(policy=policy)
    engine.apply(make_node(f"n{number}").capacity(pods=500, **size).obj() for number in range(nodes))
    return engine


def running(engine, users):
    engine.run()
    return [by_job(engine.bindings)[path.split("/")[-1]] for path in users]


def tasks(cpu, memory):
    return dict(cpu=cpu, memory=f"{memory}Gi")


@pytest.mark.parametrize("is_elastic", [False, True])
@pytest.mark.parametrize(
    "policy, size, users, expected",
    [
        ("drf", tasks(9, 18), {"a": tasks(1, 4), "b": tasks(3, 1)}, [3, 2]),
        ("drf", tasks(30, 30), {"a": tasks(1, 3), "b": tasks(1, 1)}, [5, 15]),
        ("hdrf", dict(cpu=10, gpu=10), RESCALING, [5, 10, 5]),
        ("hdrf", dict(cpu=30, gpu=30), BLOCKED, [10, 10, 10, 15, 15]),
    ],
    ids=["first example", "against asset fairness", "rescaling", "blocked nodes"],
)
@pytest.mark.quick(every=1)
def test_an_example_on_one_node(policy, size, users, expected, is_elastic):
    engine = cluster(policy, **size)
    engine.apply(obj for path, request in users.items() for obj in user(path, request, 32, is_elastic))
    assert running(engine, users) == expected


@pytest.mark.parametrize(
    "a, b, expected",
    [in_ci((1, 10), (1, 1), [48, 144]), ((2, 4), (1, 3), [48, 96]), in_ci((1, 7), (1, 4), [51, 90])],
)
def test_the_experiment_on_48_nodes_with_elastic_gangs(a, b, expected):
    """Tasks cannot be divided among nodes, so the result may differ from that of one large node."""
    engine = cluster("drf", nodes=48, **tasks(4, 15))
    engine.apply(user("a", tasks(*a), 200, True), user("b", tasks(*b), 200, True))
    assert running(engine, "ab") == pytest.approx(expected, abs=10)


@pytest.mark.parametrize("is_elastic", [False, True])
def test_a_late_queue_does_not_starve_beside_a_sibling_that_holds_all_cpus(is_elastic):
    engine = cluster("hdrf", cpu=10, gpu=10)
    engine.apply(user("n1/n11", GPU, 30, is_elastic), user("n2/n21", CPU, 30, is_elastic))
    engine.run()
    engine.apply(user("n2/n22", GPU, 30, is_elastic))
    for task in [pod for pod in engine.bindings if "n11" in pod]:
        engine.delete(f"pod/{task}")
        engine.run()
    assert running(engine, RESCALING) == [5, 10, 5]


@pytest.mark.parametrize(("larger", "smaller"), ["ab", "ba"])
def test_drf_tells_shares_apart_that_differ_by_one_gpu_in_a_million(larger, smaller):
    engine = cluster("drf", gpu=10**6)
    for job, gpus in ((larger, 500_000), (smaller, 499_999)):
        engine.apply(make_pod_group(job).min_count(1).obj())
        engine.apply(make_pod(f"{job}-0").requests(gpu=gpus).in_group(job).node("n0").obj())
        engine.apply(make_pod(f"{job}-1").requests(gpu=1).in_group(job).obj())
    assert running(engine, [smaller, larger]) == [1, 0]  # the last GPU
