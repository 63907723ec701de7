"""An update of one node keeps the columns and classes that it leaves as they are, and no others."""

from random import Random

from attrs import evolve

from gangsched_framework.objects import Node
from gangsched_framework.state.node_classes import NodeClasses
from gangsched_framework.state.node_table import NodeTable


def table_of(count):
    table = NodeTable()
    for at in range(count):
        table.add_node(Node(f"n{at}", labels={"zone": "ab"[at % 2]}))
    table.settle()
    return table


def contents(classes):
    columns = [(each.ids.tolist(), each.numbers) for each in map(classes.label, ("zone", "rack"))]
    divisions = classes.by_unschedulable(), classes.by_labels(("zone", "rack"))
    return columns, [(each.ids.tolist(), each.nodes) for each in divisions]


def test_what_is_kept_equals_what_is_built_anew():
    draw, table = Random(0), table_of(5)
    for _ in range(300):
        node = draw.choice(table.nodes)
        key = draw.choice(("zone", "rack", "other"))
        labels = {name: value for name, value in {**node.labels, key: draw.choice((None, *"abc"))}.items() if value}
        table.update_node(evolve(node, labels=labels, unschedulable=draw.random() < 0.2))
        assert contents(table.classes) == contents(NodeClasses(table.nodes, 0))


def test_a_new_label_keeps_the_other_columns():
    table = table_of(5)
    zones, open_nodes = table.classes.label("zone"), table.classes.by_unschedulable()

    table.update_node(evolve(table.nodes[2], labels={"zone": "a", "health": "bad"}))

    assert table.classes.label("zone") is zones
    assert table.classes.by_unschedulable() is open_nodes
