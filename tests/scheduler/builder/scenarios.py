"""Scenarios for the builder's tests, and ways to read its answers."""

import random
from itertools import pairwise

from gangsched.builder.actions import answer
from gangsched.builder.presets import PRESETS


def preset(title="S→F rollback", **edits):
    """The rows of a preset; ``edits`` maps the id of a row to new fields."""
    rows = next(each["rows"] for each in PRESETS if each["title"] == title)
    return [row | edits.get(row["id"], {}) for row in rows]


def row(kind, name, **fields):
    return {"id": name, "kind": kind, "name": name, **{field: str(value) for field, value in fields.items()}}


def ask(action, rows=None, **request):
    result = answer(action, {"rows": rows, **request})
    assert "problem" not in result, result
    return result


def imported(text):
    return ask("import", files=[{"name": "in.yaml", "text": text}])["rows"]


def pictures(rows):
    """Each step, with the items that the page would draw, by key."""
    items = {}
    for step in ask("cycle", rows)["steps"]:
        items = items | {key: items.get(key, {}) | fields for key, fields in step["changes"].items()}
        yield step, items


def picture(rows, title):
    """The first step whose title contains ``title``, with its items by name."""
    step, items = next(each for each in pictures(rows) if title in each[0]["title"])
    return step, {key.rpartition("/")[2]: item for key, item in items.items()}


def on_nodes(items):
    held = {key: item for key, item in items.items() if item.get("state") in ("bound", "assumed")}
    return {key.removeprefix("pod/"): item["node"] for key, item in held.items()}


def leaving(rows):
    """The title of each step in which bound pods leave their nodes, with the names of those pods."""
    steps = []
    for (_, before), (step, after) in pairwise(pictures(rows)):
        bound = [key for key, item in before.items() if item.get("state") == "bound"]
        if left := [key.rpartition("/")[2] for key in bound if after[key]["node"] != before[key]["node"]]:
            steps.append((step["title"], left))
    return steps


def result(rows):
    return on_nodes(list(pictures(rows))[-1][1])


def random_rows(seed):
    """Two trees with nested topology constraints, priorities and stages, on a small cluster."""
    pick = random.Random(seed).choice
    rows = [row("node", f"n{n}", cpu=pick([2, 4, 6]), labels=f"zone=z{n // 4}, rack=r{n // 2}") for n in range(6)]
    for root in "ab":
        tree = {"priority": pick([0, 5]), "stage": pick([1, 2])}
        rows.append(row("composite", root, minimum=pick([1, 2]), topology=pick(["", "zone"]), **tree))
        for leaf in (root + suffix for suffix in "123"):
            most = pick([2, 2, 1])
            shape = {"minimum": min(most, pick([1, 2])), "topology": pick(["", "rack"])}
            timing = pick([{}, {}, {}, {"stage": 3}, {"during": "yes"}, {"until": 3}])
            rows.append(row("group", leaf, parent=root, **shape, **tree))
            rows.append(row("pods", leaf + "p", parent=leaf, count=pick([1, 2, 3]), cpu=pick([2, 3]), **tree | timing))
    return rows
