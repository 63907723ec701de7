"""A command prints each caveat of a serving workload once, and loses no warning."""

import pytest

from gangsched.cli.held_warnings import _is_among
from tests.grove_manifests import clique, clique_set
from tests.scheduler.cli.command import gangsched
from tests.scheduler.host.test_grove_life import saved

OF_KAI = "KAI is not modelled"


def printed(tmp_path, command, names="s", **template):
    file = str(saved(tmp_path, *(clique_set(clique("w", 2), name=name, **template) for name in names)))
    return gangsched(*(file if word == "FILE" else word for word in command.split()), "--nodes", "1x8gpu")


@pytest.mark.quick(every=1)
@pytest.mark.parametrize(
    "command", ["run -f FILE", "why -f FILE", "whatif -f FILE --add-nodes 1", "whatif --add FILE", "whatif --fit FILE"]
)
def test_a_caveat_stands_only_below_the_answer(command, tmp_path):
    result = printed(tmp_path, command)
    assert (" ".join(result.stdout.split()).count(OF_KAI), result.stderr.count(OF_KAI)) == (1, 0)


@pytest.mark.parametrize("command", ["run -f FILE -o json", "why missing -f FILE"])
def test_it_is_a_warning_if_no_text_lists_it(command, tmp_path):
    assert printed(tmp_path, command).stderr.count(OF_KAI) == 1


@pytest.mark.parametrize(("command", "warnings"), [("why s -f FILE", 1), ("run -f FILE", 0), ("whatif --add FILE", 0)])
def test_a_warning_on_two_sets_stays_unless_the_answer_names_both(command, warnings, tmp_path):
    result = printed(tmp_path, command, names="st", priorityClassName="absent")
    assert "the PriorityClass absent" in " ".join(result.stdout.split())
    assert result.stderr.count("the PriorityClass absent") == warnings


@pytest.mark.parametrize(
    ("warning", "is_among"),
    [
        ("PyTorchJob/a: x is not modelled", True),
        ("Work/jobs.yaml: PyTorchJob/a: x is not modelled", True),
        ("jobs.yaml: Job/a: x is not modelled", False),
        ("PyTorchJob/b: x is not modelled", False),
        ("the profile: x is not modelled", False),
    ],
)
def test_a_caveat_replaces_only_the_warning_on_its_own_object(warning, is_among):
    assert _is_among(warning, "y is assumed. PyTorchJob/a: x is not modelled.") == is_among
