"""An open session in the layout of the recordings: plugin state, orders, probe answers, tasks and nodes."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from itertools import permutations
from typing import Any

from gangsched.conform.records import Record
from gangsched.engine.volcano.search import insufficient
from gangsched_framework.accounting.vectors import minus, plus
from gangsched_framework.objects import EntityKey
from gangsched_framework.volcano import QueueInfo, Session, TaskInfo
from gangsched_framework.volcano.infos import PENDING, PIPELINED
from gangsched_plugins.fairshare.hdrf import HdrfNode
from gangsched_plugins.volcano.base import vector_of
from gangsched_plugins.volcano.drf import job_share
from gangsched_plugins.volcano.limits import QueueAttributes


def job_name(key: EntityKey) -> str:
    return key.full_name.removeprefix("default/")


def _named(session: Session, vector: Sequence[float]) -> Record:
    return dict(zip(session.resources, vector, strict=True))


def _busy(session: Session) -> list[QueueInfo]:
    return [queue for queue in session.queues.values() if queue.jobs]


def plugin_state(session: Session, plugins: Mapping[str, Any]) -> Record:
    """``open`` and ``end``. A capacity plugin with a broken hierarchy has no state."""
    record: Record = {}
    options = session.config.plugins
    for name in ("proportion", "capacity"):
        if name in plugins and not getattr(plugins[name], "problem", ""):
            queues = session.queues.values() if name == "capacity" and options[name].hierarchy else _busy(session)
            record[name] = {queue.name: _queue(session, plugins[name].attributes(queue)) for queue in queues}
    if "drf" in plugins:
        record["drf"] = {}
        for key, job in session.jobs.items():
            share, allocated = (
                job_share(session.resources, job.allocated, session.total),
                _named(session, job.allocated),
            )
            record["drf"][job_name(key)] = {"allocated": allocated, "share": share.share, "dominant": share.resource}
        if options["drf"].hierarchy:
            tree = plugins["drf"].tree()
            record |= {"hdrf": _hdrf(session, tree.root), "hdrfTotalAllocated": _named(session, tree.allocated)}
    return record


def _queue(session: Session, queue: QueueAttributes) -> Record:
    vectors = {
        "deserved": vector_of(session.resources, queue.deserved),
        "allocated": queue.allocated,
        "request": queue.request,
        "elastic": queue.elastic,
        "inqueue": queue.inqueue,
        "realCapability": queue.entitlement.ceiling.allowed,
        "guarantee": vector_of(session.resources, queue.entitlement.guarantee),
    }
    return {name: _named(session, vector) for name, vector in vectors.items()} | {"share": queue.share}


def _hdrf(session: Session, node: HdrfNode) -> Record:
    record: Record = {
        "name": job_name(EntityKey(node.name)) if node.is_job else node.name,
        "weight": node.weight,
        "share": node.share,
        "dominant": session.resources[node.dominant] if node.dominant >= 0 else "",
        "saturated": node.saturated,
        "allocated": _named(session, node.allocated),
    }
    if node.request is not None:
        return record | {"job": True, "request": _named(session, node.request)}
    children = sorted(node.children.values(), key=lambda child: child.name.removeprefix("podgroup/"))
    return record | {"children": [_hdrf(session, child) for child in children]}


def orders(session: Session) -> Record:
    """The orders of jobs, tasks and queues. ``queues`` is left out if their comparison is cyclic."""
    keys = {queue.name: session.queue_key(queue) for queue in _busy(session)}
    jobs = {queue.name: sorted(queue.jobs.values(), key=session.job_key) for queue in _busy(session)}
    tasks = {key: [task for task in job.tasks if task.status == PENDING] for key, job in session.jobs.items()}
    record: Record = {
        "jobs": {name: [job_name(job.key) for job in each] for name, each in jobs.items()},
        "tasks": {job_name(k): [t.pod.name for t in sorted(v, key=session.task_key)] for k, v in tasks.items() if v},
    }
    if not any(a < b < c < a for a, b, c in permutations(keys.values(), 3)):
        record["queues"] = sorted(keys, key=keys.__getitem__)
    return record


def placements(session: Session) -> Record:
    nodes = {
        node.name: {
            "idle": _named(session, node.idle),
            "used": _named(session, minus(node.allocatable, node.idle)),
            "releasing": _named(session, node.releasing),
            "pipelined": _named(session, minus(plus(node.idle, node.releasing), node.future_idle)),
        }
        for node in session.nodes
    }
    return {
        "pipelined": {key: task.node_name for key, task in session.tasks.items() if task.status == PIPELINED},
        "tasks": {key: task.status for key, task in session.tasks.items()},
        "nodes": nodes,
    }


def answer(session: Session, probe: Mapping[str, Any]) -> Any:
    """The ``result`` of a probe."""
    kind = probe["kind"]
    tasks = {**session.tasks, **{task.pod.name: task for task in session.tasks.values()}}
    if kind.startswith("job"):
        return _about_job(session, kind, probe["job"])
    if kind == "overused":
        return session.refusal(kind, session.queues[probe["queue"]]) is not None
    task = tasks[probe["task"]]
    if kind in ("allocatable", "preemptive"):
        return session.refusal(kind, session.queues[probe["queue"]], task) is None
    if kind == "nodeScores":
        return {node.name: score for node, score in session.total_scores(task, session.nodes).items()}
    if kind == "predicate":
        return _predicates(session, task)
    return [each.pod.name for each in session.victims(kind, task, [tasks[name] for name in probe["candidates"]])]


def _about_job(session: Session, kind: str, name: str) -> Any:
    job = {known: job for key, job in session.jobs.items() for known in (key.name, job.uid)}[name]
    if kind == "jobValid":
        why = session.refusal("job_valid", job)
        return {"pass": True} if why is None else {"pass": False, "reason": why.reason, "message": why.message}
    return {
        "jobReady": session.job_ready(job),
        "jobStarving": session.job_starving(job),
        "jobPipelined": session.rejection("job_pipelined", job) is None,
        "jobEnqueueable": session.rejection("job_enqueueable", job) is None,
    }[kind]


def _predicates(session: Session, task: TaskInfo) -> Record:
    found: Record = {}
    for node in session.nodes:
        short = [session.resources[at] for at, amount in task.needs if amount > node.future_idle[at]]
        status = insufficient(short[0]) if short else session.predicate(task, node)
        failed = f"task {task.pod.key} on node {node.name} fit failed"
        found[node.name] = "ok" if status is None else f"{failed}: {status.message}"
    return found
