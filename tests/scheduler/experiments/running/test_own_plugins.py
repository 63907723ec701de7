"""Each run of a comparison has its own copy of a plugin instance."""

from gangsched import compare
from gangsched_framework.api import unresolvable


class Closer:
    is_closed = False

    def filter(self, state, pod, node):
        return unresolvable("closed") if self.is_closed else None

    def close(self, engine):
        self.is_closed = True


def test_a_plugins_method_in_at_changes_the_copy_of_each_run():
    rows = [{"submit": submit, "duration": 5, "gpus": 8} for submit in (0, 20)]
    closer = Closer()

    outcome = compare(
        rows, nodes="1x8gpu", policies=["fifo", "sjf"], plugins=[closer], at={"10s": closer.close}, quiet=True
    )

    assert [(run.summary["gangs"]["submitted"], run.summary["gangs"]["placed"]) for run in outcome.runs] == [(2, 1)] * 2
    assert not closer.is_closed
