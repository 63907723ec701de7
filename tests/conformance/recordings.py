"""Where the recordings of the real schedulers are."""

from functools import cache
from itertools import islice
from pathlib import Path

from gangsched.conform.documents import read_scenarios

RECORDINGS = Path(__file__).parent
NODE_PLUGINS = RECORDINGS / "node-plugins"
ALL_RANDOM = RECORDINGS.with_name("conformance_random")
"""Every random recording. It has its own folder, so that ``gangsched conform tests/conformance`` stays quick."""
PARTS = range(10)


@cache
def recorded(folder):
    """The scenarios below that folder of the recordings. All tests share them, so no test may change one."""
    return tuple(read_scenarios([RECORDINGS / folder]))


def part_of_all_random(name, part):
    """Every tenth scenario of a set, so that one slow case costs seconds."""
    scenarios = list(islice(read_scenarios([ALL_RANDOM / f"{name}.jsonl.gz"]), part, None, len(PARTS)))
    assert len(scenarios) >= 50
    return scenarios
