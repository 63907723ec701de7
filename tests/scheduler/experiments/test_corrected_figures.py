"""A run folder of 1.5.0 is flagged if it shows signs of a figure that was corrected since."""

import pytest

from gangsched.experiments.old_definitions import Folder, warnings_of
from gangsched.experiments.old_folders import Part, is_daemon


def run(name, start, finished=None, deleted=None):
    return {"pod": name, "created": start, "bound": start, "finished": finished, "deleted": deleted}


def warnings(*, deserved=4, utilisation=1, bound=0, duration=60, pods=(), delay=0):
    job = {"job": "default/g", "wait": 0, "delay": delay, "finished": 60, "completion": 60, "duration": duration}
    job |= {"created": 0, "delay_below_full_size": delay}
    part = Part(job, pods or [run("a", bound, 60)])
    queue = {"allocated": {"cpu": 4}, "deserved": {"cpu": deserved}, "excess_seconds": {"cpu": 60 * (4 - deserved)}}
    summary = {
        "trace": {"format": "native"},
        "definitions": {},
        "delay_seconds": {},
        "utilisation": {"cpu": utilisation},
        "queues": {"a": queue},
    }
    return list(warnings_of(Folder("1.5.0", {}, summary, [part], [job], records_trees=True)))


@pytest.mark.parametrize(
    ("sign", "figure"),
    [
        ({"deserved": 0}, "the excess"),
        ({"utilisation": 1.13}, "the utilisation"),
        ({"bound": None}, "the jobs that never had a node"),
        ({"duration": 5}, "the run times of some jobs"),
        ({"duration": 5, "pods": [run("a", 0, 5), run("a", 55, 60)]}, "the run times of some jobs"),
        ({"delay": 9, "pods": [run("a", 0, deleted=5), run("b", 5, 60)]}, "the delay of a job with a replaced pod"),
    ],
)
def test_each_sign_names_its_figure(sign, figure):
    (warning,) = warnings(**sign)
    assert f"counted {figure} differently" in warning


def test_a_folder_without_such_signs_gets_no_warning():
    assert warnings(deserved=2) == []


def test_a_job_that_grows_may_outlast_the_durations_of_its_pods():
    assert warnings(duration=40, pods=[run("a", 0, 40), run("b", 20, 60)]) == []


@pytest.mark.parametrize("other", [run("a", 9, 60), run("b", 0, 60)], ids=["by its namesake", "never"])
def test_the_delay_holds_if_a_lost_pod_was_replaced(other):
    assert warnings(delay=9, pods=[run("a", 0, deleted=5), other]) == []


def test_a_static_pod_is_no_job():
    assert is_daemon({"job": "pod/default/etcd", "workload": "node/default/n"})
