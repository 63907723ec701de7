"""The scenarios that the page offers with one click."""

from __future__ import annotations

from typing import Any

from gangsched.builder.rows import Row


def _row(kind: str, name: str, **fields: object) -> Row:
    return {"id": name, "kind": kind, "name": name, **{field: str(value) for field, value in fields.items()}}


def _nodes(count: int, **fields: object) -> list[Row]:
    return [_row("node", f"node-{n}", **{"cpu": 4, "memory": "16Gi", **fields}) for n in range(1, count + 1)]


def _gang(kind: str, name: str, minimum: int, parent: str = "", **fields: object) -> Row:
    return _row(kind, name, policy="gang", minimum=minimum, parent=parent, **fields)


def _pods(parent: str, count: int, cpu: int = 2, **fields: object) -> Row:
    return _row("pods", "", parent=parent, count=count, cpu=cpu, **fields)


def _preset(title: str, about: str, *rows: Row, view: str = "cycle") -> dict[str, Any]:
    with_ids = [{**row, "id": row["id"] or str(at)} for at, row in enumerate(rows)]
    return {"title": title, "about": about, "view": view, "rows": with_ids}


_TREE = (
    _gang("composite", "root", 1),
    _gang("composite", "sub1", 1, "root"),
    _gang("composite", "sub2", 2, "root"),
    _gang("group", "pg1", 2, "sub1"),
    _gang("group", "pg2", 2, "sub2"),
    _gang("group", "pg3", 2, "sub2"),
)

PRESETS = [
    _preset(
        "S→F rollback",
        "Four of six pods fit. pg2 finds nodes, but loses them when its sibling pg3 fails.",
        *_nodes(2),
        *_TREE,
        *(_pods(group, 2) for group in ("pg1", "pg2", "pg3")),
    ),
    _preset(
        "Partial quorum",
        "pg3 lacks a pod, so sub2 is not ready. The root needs only one child, so the tree is queued anyway.",
        *_nodes(3),
        *_TREE,
        _pods("pg1", 2),
        _pods("pg2", 2),
        _pods("pg3", 1),
    ),
    _preset(
        "Three-stage evolution",
        "pg1 starts alone, then pg2 and pg3 join. At last pg1 grows, and one of its pods arrives during a cycle.",
        *_nodes(4),
        *_TREE,
        _pods("pg1", 2),
        _pods("pg2", 2, stage=2),
        _pods("pg3", 2, stage=2),
        _pods("pg1", 1, stage=3),
        _pods("pg1", 1, stage=3, during="yes"),
    ),
    _preset(
        "Rack topology",
        "The whole job must fit in one rack. Rack a is too small, so it is tried and reverted.",
        *({**node, "labels": f"rack={rack}"} for node, rack in zip(_nodes(3, cpu=8, gpu=4), "abb", strict=True)),
        _gang("composite", "training", 2, topology="rack"),
        _gang("group", "leader", 1, "training"),
        _gang("group", "workers", 3, "training"),
        _pods("leader", 1),
        _pods("workers", 3, gpu=2),
    ),
    _preset(
        "Preemption",
        "A batch job fills the cluster. Then a tree of higher priority arrives and evicts what it must.",
        *_nodes(2),
        _row("group", "batch", policy="basic"),
        _pods("batch", 4),
        _gang("composite", "serving", 2, priority=100, stage=2),
        _gang("group", "decode", 2, "serving", priority=100, stage=2),
        _gang("group", "prefill", 1, "serving", priority=100, stage=2),
        _pods("decode", 2, priority=100, stage=2),
        _pods("prefill", 1, priority=100, stage=2),
    ),
    _preset(
        "Three teams",
        "Three queues ask for 44 of 24 CPUs. What speech does not need goes to the other two, by weight.",
        *_nodes(3, cpu=8),
        _row("queue", "ads", weight=1, hierarchy="root/ads", weights="1/1"),
        _row("queue", "speech", weight=3, hierarchy="root/research/speech", weights="1/1/1"),
        _row("queue", "vision", weight=4, hierarchy="root/research/vision", weights="1/1/1"),
        _pods("", 10, queue="ads"),
        _pods("", 2, queue="speech", memory="8Gi"),
        _pods("", 10, queue="vision"),
        view="fairness",
    ),
    _preset("Empty", "Add nodes and groups in the editor, or import YAML."),
]
