"""A hand-written object gets the labels that an API server would add."""

from copy import deepcopy

import pytest

from gangsched import GangschedError
from tests.kueue_manifests import after, cluster, job, priority_class, queue


def labelled_on_template(manifest, own_labels=None):
    manifest["spec"]["template"]["metadata"]["labels"] = manifest["metadata"]["labels"]
    manifest["metadata"]["labels"] = own_labels
    return manifest


@pytest.mark.parametrize("own_labels", [None, {}])
def test_kueue_resumes_a_job_whose_template_names_the_queue(own_labels):
    manifest = labelled_on_template(job("a", "x", 2, suspend=True), own_labels)
    as_written = deepcopy(manifest)
    assert after(cluster(queue("x", 2), queue("default", 0)), manifest) == {"a": 2}
    assert manifest == as_written


def test_a_job_has_the_class_that_its_template_names():
    urgent = labelled_on_template(job("b", "default", priority=9))
    assert after(cluster(queue("default", 1), priority_class(9)), job("a", "default"), urgent) == {"b": 1}


def test_labels_of_the_wrong_type_are_still_refused():
    with pytest.raises(GangschedError, match="labels"):
        cluster(labelled_on_template(job("a", "x"), own_labels=[]))
