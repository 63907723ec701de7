"""A command prints each caveat of a serving workload once, and loses no warning."""

import pytest

from tests.grove_manifests import clique, clique_set
from tests.scheduler.cli.command import gangsched
from tests.scheduler.host.test_grove_life import saved

OF_KAI = "KAI is not modelled"


def printed(tmp_path, command):
    file = str(saved(tmp_path, clique_set(clique("w", 2))))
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
