"""An update that was meant as a patch draws a warning if it drops a pod's requests or a job's queue."""

import pytest

from gangsched import GangschedError, make_pod, make_queue
from gangsched_framework.objects import QUEUE_NAME
from tests.scheduler.replay.noted import GPU, marked, noted, replayed, with_gpus
from tests.scheduler.replay.traces import HEADER, add, composite, group, pod, update
from tests.scheduler.why.manifests import VOLCANO, obj, queue

NODES = "1x8gpu"
TRAINER = with_gpus(pod("a", duration="1h"), 8)


def with_container(**container):
    return TRAINER | {"spec": {"containers": [container]}}


def in_queue(manifest, name="team"):
    return marked(manifest, annotations={QUEUE_NAME: name})


def volcano_group(**spec):
    return obj(VOLCANO, "PodGroup", "a", spec={"minMember": 1, **spec})


def dropped(replay):
    return [text for text in replay.warnings if "drops" in text]


def after_update(tmp_path, objects, new, header=None):
    return replayed(tmp_path, [add(0, objects), update(60, new)], header, nodes=NODES)


def test_a_new_image_warns_and_repeating_the_requests_keeps_the_gpus(tmp_path):
    pods = [TRAINER, with_gpus(pod("b"), 8)]
    patched = after_update(tmp_path, pods, with_container(image="v2"))
    assert dropped(patched) == [
        f"t.jsonl:3: Pod/default/a: the update drops the pod's requests for cpu, {GPU}; repeat them, or request 0 "
        "(it replaces the whole object)"
    ]
    assert patched.whole_jobs[1]["placed"] == 60
    repeated = after_update(tmp_path, pods, with_container(image="v2", resources={"requests": {"cpu": 1, GPU: 8}}))
    assert (dropped(repeated), repeated.whole_jobs[1]["placed"]) == ([], 3600)


LIMIT_RANGE = obj("v1", "LimitRange", "r", spec={"limits": [{"type": "Container", "defaultRequest": {"cpu": 1}}]})
KUEUE_LABEL = {"kueue.x-k8s.io/queue-name": "team"}
PATCHES = {
    "an empty container": ([with_container(resources={"requests": {GPU: 8}})], with_container(), GPU),
    "in a List": ([TRAINER], {"apiVersion": "v1", "kind": "List", "items": [with_container(image="v2")]}, GPU),
    "only CPU": ([pod("a")], with_container(image="v2"), "for cpu;"),
    "a device beside a default": ([LIMIT_RANGE, TRAINER], with_container(image="v2"), f"for {GPU};"),
    "a lone pod's queue": ([queue("team"), in_queue(pod("a"))], pod("a"), "queue team"),
    "a gang's queue": ([queue("team"), in_queue(group("a", 2))], group("a", 1), "queue team"),
    "a tree's queue": ([queue("team"), in_queue(composite("a", 2))], composite("a", 1), "queue team"),
    "Volcano's queue": ([queue("team"), volcano_group(queue="team")], volcano_group(), "queue team"),
    "Kueue's queue": ([marked(pod("a"), labels=KUEUE_LABEL)], pod("a"), "queue team"),
}


@pytest.mark.parametrize("objects, patch, words", PATCHES.values(), ids=PATCHES)
def test_a_patch_draws_one_warning_that_names_the_object_and_its_loss(tmp_path, objects, patch, words):
    (warning,) = dropped(after_update(tmp_path, objects, patch))
    assert "/a: " in warning
    assert words in warning


SHORT_TREE = composite("a", 1) | {"spec": {"schedulingPolicy": {"gang": {"minGroupCount": 1}}}}
INCOMPLETE_PATCHES = {
    "of a pod": (TRAINER, with_container(), "requests.*lacks the image"),
    "in a List": (TRAINER, {"apiVersion": "v1", "kind": "List", "items": [with_container()]}, "lacks the image"),
    "of a tree": (in_queue(composite("a", 2)), SHORT_TREE, "queue team.*lacks the workloadRef"),
}


@pytest.mark.parametrize("whole, patch, words", INCOMPLETE_PATCHES.values(), ids=INCOMPLETE_PATCHES)
def test_a_patch_that_also_drops_a_required_field_is_refused(tmp_path, whole, patch, words):
    with pytest.raises(GangschedError, match=rf"t\.jsonl:3: .*/a: .*{words}"):
        after_update(tmp_path, [queue("team"), whole], patch)


def test_a_lenient_replay_skips_a_refused_patch(tmp_path):
    events = [add(0, [TRAINER, with_gpus(pod("b"), 8)]), update(60, with_container())]
    assert replayed(tmp_path, events, nodes=NODES, lenient=True).whole_jobs[1]["placed"] == 3600


MEMBER = pod("a", in_group="g")
UPDATES = {
    "lower requests": ([TRAINER], with_container(resources={"requests": {GPU: 4}})),
    "requests of 0": ([TRAINER], with_container(resources={"requests": {"cpu": 0, GPU: 0}})),
    "an end": ([in_queue(TRAINER)], with_container() | {"status": {"phase": "Succeeded"}}),
    "a move to default": ([queue("team"), in_queue(group("a", 2))], in_queue(group("a", 1), "default")),
    "Volcano's move to default": ([queue("team"), volcano_group(queue="team")], volcano_group(queue="default")),
    "staying in default": ([volcano_group()], volcano_group()),
    "a member of a gang with a queue": ([queue("team"), in_queue(group("g", 1)), in_queue(MEMBER)], MEMBER),
    "a child": ([composite("root", 1), in_queue(group("a", 2, "root"))], group("a", 1, "root")),
}


@pytest.mark.parametrize("objects, new", UPDATES.values(), ids=UPDATES)
def test_an_update_that_loses_nothing_by_mistake_draws_no_warning(tmp_path, objects, new):
    assert dropped(after_update(tmp_path, objects, new)) == []


@pytest.mark.parametrize("phase", ["Succeeded", "Failed"])
def test_a_pod_that_a_short_update_ends_keeps_its_gpus_and_queue_in_the_tables(tmp_path, phase):
    replay = after_update(tmp_path, [queue("team"), in_queue(TRAINER)], with_container() | {"status": {"phase": phase}})
    assert [(row["gpus"], row["queue"]) for row in (*replay.whole_jobs, *replay.pods)] == [(8, "team")] * 2
    assert replay.whole_jobs[0]["ended"] == 60


def test_a_recording_draws_no_warning(tmp_path):
    assert dropped(after_update(tmp_path, [TRAINER], with_container(image="v2"), {"recorded": True})) == []


def test_built_objects_draw_both_warnings():
    whole = make_pod("a").requests(gpu=8).in_queue("team").obj()
    events = [HEADER, add(0, [make_queue("team").obj(), whole]), update(60, make_pod("a").obj())]
    of_requests, of_queue = dropped(noted(events, nodes=NODES))
    assert GPU in of_requests
    assert "queue team" in of_queue
