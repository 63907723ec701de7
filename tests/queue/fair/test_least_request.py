"""The request that a queue's limit must admit before a job is popped."""

import pytest

from gangsched_framework.accounting.accounts import Accounts
from gangsched_framework.infos import QueuedPodInfo
from gangsched_framework.state.hierarchy import Forest
from gangsched_framework.testing import make_pod
from gangsched_queue.entities import QueuedPodGroupInfo
from gangsched_queue.fair.least_request import least_request_of, missing_of
from tests.queue.cluster import group

GPU, FPGA = "nvidia.com/gpu", "example.com/fpga"


def member(name, gpus, **more):
    """The first letter of the name is the pod's group."""
    return make_pod(name).in_group(name[0]).requests(gpu=gpus, **more)


def least_requests(groups, members):
    """The extended resources for the next pod, and for the whole minimum. The first group is the root."""
    forest = Forest()
    accounts, tree = Accounts(forest), QueuedPodGroupInfo(groups[0].key, groups[0], 0)
    for each in groups:
        forest.add_group(each)
    for pod in (builder.obj() for builder in members):
        forest.add_pod(pod)
        accounts.vector(pod)  # a vector lacks the resources that are first seen after it
        if not pod.node_name:
            tree.insert(pod.group_key, QueuedPodInfo(pod, 0))
    one_gpu = dict(zip(accounts.names, accounts.vector(member("unit", 1).obj()), strict=False))[GPU]

    def named(vector):
        amounts = zip(accounts.names, vector, strict=False)
        return {name: amount / one_gpu for name, amount in amounts if amount and name in (GPU, FPGA)}

    return [named(least_request_of(tree, forest, accounts, whole_minimum=whole)) for whole in (False, True)]


TREE = [group("R", 2), group("a", 1, "R"), group("b", 1, "R")]
JOBS = {
    "a rigid gang starts with its first pod": ([group("g", 2)], [member("g1", 1), member("g0", 4)], 4, 5),
    "a priority makes a pod the first": ([group("g", 2)], [member("g0", 4), member("g1", 1).priority(1)], 1, 5),
    "a tree starts with its first leaf": (TREE, [member("b0", 1), member("a0", 4)], 4, 5),
    "an elastic gang may do with its smallest": (
        [group("g", 2)],
        [member("g0", 4), member("g1", 1), member("g2", 2)],
        1,
        2,
    ),
    "a running gang needs one pod to grow": (
        [group("g", 1)],
        [member("g0", 8).node("n"), member("g1", 4), member("g2", 2)],
        2,
        2,
    ),
    "a resource that only some optional pods request is not needed": (
        [group("g", 1)],
        [member("g0", 1), member("g1", 1, **{FPGA: 1})],
        1,
        1,
    ),
}


@pytest.mark.parametrize(("groups", "members", "next_gpus", "whole_gpus"), JOBS.values(), ids=JOBS)
def test_the_least_request(groups, members, next_gpus, whole_gpus):
    assert least_requests(groups, members) == [{GPU: next_gpus}, {GPU: whole_gpus}]


def test_one_nominated_member_frees_a_job_from_the_limit():
    members = [member("g0", 1), member("g1", 1).nominated("n")]
    assert least_requests([group("g", 2)], members) == [{}, {}]


def test_a_lone_pod_lacks_one_pod():
    assert missing_of(QueuedPodInfo(make_pod("p").obj(), 0), Forest()) == 1
