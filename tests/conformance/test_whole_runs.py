"""Replays make the bindings and evictions that kube-scheduler 1.38.0 made on whole traces.

docs/reference/validation.md has the method. Each record is a JSON object with these keys:

- ``trace`` has the lines of an event trace.
- ``grace`` and ``until`` are the replay's options of those names, in seconds.
- ``decisions`` has ``[seconds, pod, node]`` for each binding, and ``[seconds, pod, "evicted"]`` for each victim.

The traces are generated, except ``r230-alibaba-N``. Each of those has 500 consecutive pods from row N of
``openb_pod_list_gpuspec33.csv``, with their real times, on three to five of the real nodes. A share of a GPU counts as
a whole one, ``gpu_spec`` is a required node affinity, and ``qos`` gives the priority: 0 for BE, 100 for Burstable, and
otherwise 1000. tests/conformance/README.md credits the data.
"""

import gzip
import json
from pathlib import Path

import pytest

from gangsched import replay_trace
from gangsched_framework.preemption.group_preemption import GroupPreemption
from gangsched_framework.ties import Ties
from gangsched_plugins.image_locality import ImageLocality

FOLDER = Path(__file__).parents[1] / "conformance_stories/whole-runs"
NAMES = sorted(path.name.removesuffix(".json.gz") for path in FOLDER.glob("*.json.gz"))
PREEMPTORS = ("pod/", "podgroup/", "compositepodgroup/")


# --- the causes: each function makes a replay imitate the real run ---------------------------------------------------


def images_ignored_in_preemption(monkeypatch):
    """1.38 scores no image while a group preempts. That is a defect, which we do not copy."""
    preempt = GroupPreemption.run

    def without_images(*arguments):
        with monkeypatch.context() as inside:
            inside.setattr(ImageLocality, "score", lambda *_: 0)
            return preempt(*arguments)

    monkeypatch.setattr(GroupPreemption, "run", without_images)
    monkeypatch.setattr(ImageLocality, "columns", lambda *_: None)  # or an accelerator would score without `score`


def order_of_replacements(monkeypatch):
    """The recorder replaced lone pods in the order of their first arrival, and we do in that of their latest."""
    monkeypatch.setattr(Ties, "leave", lambda *_: None)


FIRST_DIFFERENCES = {
    "racks-1006": (103, images_ignored_in_preemption),  # a tree is nominated to other nodes, so a pod avoids those
    "mixed-1037": (1268, images_ignored_in_preemption),  # a tree evicts another pod
    "preempt-1010": (260.9, images_ignored_in_preemption),  # a gang evicts another pod
    "preempt-1022": (1620, images_ignored_in_preemption),  # a gang's pods swap their nodes
    "preempt-1034": (524, images_ignored_in_preemption),  # likewise
    "racks-1042": (242, order_of_replacements),  # the other of two victims gets the free node
    "pods-1038": (396, order_of_replacements),  # likewise
    "r230-budgets-2304": (262, images_ignored_in_preemption),  # a gang's pods swap their nodes
    "r230-budgets-2325": (192, images_ignored_in_preemption),  # another pod is evicted
    "r230-gangs-2308": (831, images_ignored_in_preemption),  # likewise
    "r230-mixed-2324": (954, images_ignored_in_preemption),  # a tree gets other nodes
    "r230-trees-2309": (311, images_ignored_in_preemption),  # likewise
    "r230-pods-2321": (276, order_of_replacements),  # two victims swap their nodes
    "r230-mixed-2310": (189, None),  # the race of asynchronous preemption: a real gang starts 8 s later
    "r230-racks-2313": (371, None),  # the same race: a real gang grows as soon as its victims have gone
    "r230-volumes-2312": (533, None),  # the order of replacements: the real members return as they were evicted
}
"""The runs that differ: the second at which they first do, and the model-labelled cause. All others are equal.

None stands for a cause that a replay cannot imitate.
"""


def record_of(name):
    return json.loads(gzip.decompress((FOLDER / f"{name}.json.gz").read_bytes()))


def differences(record, until):
    """Return the decisions up to that time which only one side made, the earliest first."""
    replay = replay_trace(record["trace"], until=until + 1, grace=record["grace"], quiet=True)
    ours = [(row["bound"], row["pod"], row["node"]) for row in replay.pods if row["bound"] is not None]
    ours += [(row["time"], row["pod"], "evicted") for row in replay.evictions if row["by"].startswith(PREEMPTORS)]

    def rounded(decisions):
        return {(round(time, 3), pod, node) for time, pod, node in decisions if time <= until}

    real, ours = rounded(record["decisions"]), rounded(ours)
    return sorted((*each, "only real" if each in real else "only ours") for each in real ^ ours)


@pytest.mark.slow
@pytest.mark.parametrize("name", [name for name in NAMES if name not in FIRST_DIFFERENCES])
def test_a_run_is_equal_in_every_binding_and_eviction(name):
    record = record_of(name)
    assert differences(record, record["until"]) == []


@pytest.mark.slow
@pytest.mark.parametrize("name", FIRST_DIFFERENCES)
def test_a_run_is_equal_until_its_first_difference_which_the_cause_explains(name, monkeypatch):
    record = record_of(name)
    time, imitate_cause = FIRST_DIFFERENCES[name]
    assert {each[0] for each in differences(record, time)} == {time}
    if imitate_cause is not None:
        imitate_cause(monkeypatch)
        assert differences(record, time) == []


def test_the_manual_counts_the_equal_runs():
    page = Path(__file__).parents[2] / "docs/reference/validation.md"
    equal = len(NAMES) - len(FIRST_DIFFERENCES)
    assert f"| {equal} of {len(NAMES)} | known | current |" in page.read_text(encoding="utf-8")
