"""The summary of ``run`` compares the orders of children only if that copies no plugin of the user."""

from tests.scheduler.why.causes.test_growth_and_child_order import BY_AGE, table, tree_in_racks


def summary(plugin):
    engine = tree_in_racks("watch", "train", plugins=[plugin])
    engine.run()
    return " ".join(table(engine))


def test_the_summary_constructs_no_plugin_again():
    built = []

    class Logging:
        def __init__(self):
            built.append(self)

        def filter(self, state, pod, node):
            return None

    summary(Logging)
    assert len(built) == 1


def test_a_built_in_plugin_keeps_the_note():
    assert BY_AGE in summary("DRF")
