"""A run folder of 1.5.0 is flagged if it shows signs of a figure that was corrected since."""

import pytest

from gangsched.experiments.old_definitions import Folder, warnings_of
from gangsched.experiments.old_folders import Part


def warnings(*, deserved=4, utilisation=1, bound=0, duration=60):
    job = {"job": "default/g", "wait": 0, "delay": 0, "finished": 60, "completion": 60, "duration": duration}
    queue = {"allocated": {"cpu": 4}, "deserved": {"cpu": deserved}, "excess_seconds": {"cpu": 60 * (4 - deserved)}}
    summary = {
        "trace": {"format": "native"},
        "definitions": {},
        "delay_seconds": {},
        "utilisation": {"cpu": utilisation},
        "queues": {"a": queue},
    }
    return list(warnings_of(Folder("1.5.0", {}, summary, [Part(job, [{"bound": bound}])], [job], records_trees=True)))


@pytest.mark.parametrize(
    ("sign", "figure"),
    [
        ({"deserved": 0}, "the excess"),
        ({"utilisation": 1.13}, "the utilisation"),
        ({"bound": None}, "the jobs that never had a node"),
        ({"duration": 5}, "the run times of some jobs"),
    ],
)
def test_each_sign_names_its_figure(sign, figure):
    (warning,) = warnings(**sign)
    assert f"counted {figure} differently" in warning


def test_a_folder_without_such_signs_gets_no_warning():
    assert warnings(deserved=2) == []
