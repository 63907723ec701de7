"""A job waits because one of its parts has a wrong or missing name."""

import pytest

from gangsched_framework.policies import TASK_NAME
from tests.scheduler.why.manifests import loaded, node, obj, pod, queue, with_meta
from tests.scheduler.why.readings import composite, diagnosis, gang, members, pod_group, volcano_group, volcano_pods
from tests.scheduler.why.situations import kinds

HINT = "Correct the name or the namespace if chat was meant:"


def bound(*manifests):
    engine = loaded(node("n"), *manifests)
    engine.run()
    return len(engine.bindings)


def chat(parent, namespace="default"):
    decode = [with_meta(each, namespace=namespace) for each in gang(4, name="decode", parent=parent)]
    return [composite("chat", 2), *gang(4, name="prefill", parent="chat"), *decode]


def of_chat(*manifests):
    return loaded(node("n"), *manifests).why("default/chat")


@pytest.mark.parametrize(("parent", "namespace"), [("caht", "default"), ("chat", "other")])
def test_a_tree_names_its_misnamed_child_and_gets_no_lower_minimum(parent, namespace):
    answer = of_chat(*chat(parent, namespace))
    missing = f"compositepodgroup/{namespace}/{parent}"
    assert (answer.cause, kinds(answer)) == ("quorum", [])
    assert answer.details == (f"{HINT} podgroup/{namespace}/decode names the missing {missing}.",)


def test_the_corrected_name_starts_the_whole_tree():
    assert (bound(*chat("caht")), bound(*chat("chat"))) == (0, 2)


def test_a_child_of_an_unlike_parent_is_not_claimed():
    answer = of_chat(*chat("search"))
    assert (answer.details, kinds(answer)) == ((), ["lower-minimum"])


def test_a_misnamed_child_is_named_if_the_optional_one_that_replaces_it_cannot_fit():
    answer = of_chat(*chat("caht"), *gang(16, name="spare", parent="chat"))
    assert answer.cause == "pod-too-large"
    assert any(line.startswith(HINT) for line in answer.details)
    assert "lower-minimum" not in kinds(answer)


def test_a_tree_whose_only_child_is_misnamed_names_it():
    assert of_chat(composite("chat", 1), *gang(4, name="decode", parent="caht")).details[0].startswith(HINT)


def test_a_gang_names_the_pod_that_misspells_it():
    group = [pod_group("chat", 3), *members("chat", 1, 1)]
    answer = of_chat(*group, *members("caht", 1))
    assert answer.details == (f"{HINT} pod/default/caht-0 names the missing podgroup/default/caht.",)
    assert "lower-minimum" not in kinds(answer)
    assert bound(*group, *members("chat", 1, first=2)) == 3


@pytest.mark.parametrize(
    ("minimum", "name", "remedies"),
    [(3, "chat-9", []), (4, "chat-9", ["add-members"]), (3, "chat2-0", ["add-members"])],
)
def test_a_gang_gets_more_pods_unless_correcting_its_own_would_do(minimum, name, remedies):
    (stray,) = members("chat2", 1)
    stray["metadata"]["name"] = name
    assert kinds(of_chat(pod_group("chat", minimum), *members("chat", 1, 1), stray)) == remedies


def with_tasks(key, place="labels"):
    readers = volcano_pods("g", 1, 1, **{place: {key: "reader"}})
    writer = volcano_pods("g", 1, first=2, labels={TASK_NAME: "writer"})
    return [volcano_group("g", 3, minTaskMember={"reader": 2, "writer": 1}), *readers, *writer]


@pytest.mark.parametrize("place", ["labels", "annotations"])
def test_pods_without_a_task_are_told_the_key_which_starts_them(place):
    assert diagnosis(node("n"), *with_tasks("role", place)) == [
        (
            "quorum: lacks 2 pods for the minimums of its tasks."
            f" A pod's task is its annotation or label {TASK_NAME}, which is missing on 2 pods."
        ),
        "Missing by task: 2 reader.",
    ]
    assert bound(*with_tasks(TASK_NAME, place)) == 3


@pytest.mark.parametrize(
    ("tasks", "has_remedy"),
    [
        (["", "", ""], False),
        (["reader", "", "writer"], False),
        (["reader", "writer"], True),
        (["writer", "writer", ""], True),
    ],
)
def test_the_minimum_of_a_gang_falls_only_if_naming_the_tasks_would_not_start_it(tasks, has_remedy):
    labels = [{TASK_NAME: task} if task else {} for task in tasks]
    pods = [volcano_pods("chat", 1, first=at, labels=each)[0] for at, each in enumerate(labels)]
    answer = of_chat(volcano_group("chat", 3, minTaskMember={"reader": 2, "writer": 1}), *pods)
    assert ("lower-minimum" in kinds(answer)) == has_remedy


@pytest.mark.parametrize(("written", "meant"), [("ml_team", "ml-team"), ("ML", "ml")])
def test_no_remedy_creates_a_queue_whose_name_a_server_refuses(written, meant):
    def job(to):
        return [queue(meant), volcano_group("chat", 1, queue=to), *volcano_pods("chat", 1)]

    answer = of_chat(*job(written))
    assert f"(there is a queue {meant})" in answer.summary
    assert answer.details == ("An API server accepts no Queue of that name, so name another queue in the job.",)
    assert kinds(answer) == []
    assert bound(*job(meant)) == 1


@pytest.mark.parametrize(("claim", "remedies"), [("my-data", ["create-claim"]), ("my_data", [])])
def test_no_remedy_creates_a_claim_whose_name_a_server_refuses(claim, remedies):
    storage = obj("storage.k8s.io/v1", "StorageClass", "s", provisioner="csi", volumeBindingMode="WaitForFirstConsumer")
    mount = {"name": "v", "persistentVolumeClaim": {"claimName": claim}}
    assert kinds(of_chat(storage, pod("chat", volumes=[mount]))) == remedies
