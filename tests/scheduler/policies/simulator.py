"""A batch scheduler written from the definitions of the policies. It shares no code with the engine."""

from __future__ import annotations

NODE = 8


def place(job, free, allowed=lambda placed: True):
    """(node, GPUs) of each pod, on the fullest node that fits; None if some pod finds no node."""
    placed = []
    for size in [NODE] * (job["gpus"] // NODE) + [job["gpus"] % NODE] * bool(job["gpus"] % NODE):
        left = without(free, placed)
        nodes = [node for node in range(len(free)) if left[node] >= size and allowed([*placed, (node, size)])]
        if not nodes:
            return None
        placed.append((min(nodes, key=left.__getitem__), size))
    return placed


def without(free, placed):
    return [gpus - sum(size for at, size in placed if at == node) for node, gpus in enumerate(free)]


def backfill(job, first, running, empty, now):
    """EASY: the job ends by the time the first one will fit, or leaves it enough at that time."""
    expected = [(max(now, start + each["time_limit"]), pod) for start, each, pods in running for pod in pods]
    for shadow, _ in sorted(expected):
        then = without(empty, [pod for end, pod in expected if end > shadow])
        if place(first, then):
            break
    free = without(empty, [pod for _, pod in expected])
    return place(job, free, lambda placed: now + job["time_limit"] <= shadow or place(first, without(then, placed)))


def start_times(jobs, nodes, policy, key=None, shortest_first=False):
    """The start of each row; None for a job that never starts. ``key(job, now)`` replaces the order."""
    empty, starts, running, now = [NODE] * nodes, [None] * len(jobs), [], -1
    order = sorted(range(len(jobs)), key=lambda row: (jobs[row]["duration"] * (policy == "sjf"), jobs[row]["submit"]))
    while times := [j["submit"] for j in jobs if j["submit"] > now] + [s + j["duration"] for s, j, _ in running]:
        now, first = min(times), None
        running = [(start, job, pods) for start, job, pods in running if start + job["duration"] > now]
        queue = sorted(order, key=lambda row: key(jobs[row], now)) if key else order.copy()
        while queue:
            row = queue.pop(0)
            job = jobs[row]
            if starts[row] is not None or job["submit"] > now or not place(job, empty):
                continue
            if first and policy == "strict-fifo":
                break
            if first and policy == "easy":
                placed = backfill(job, first, running, empty, now)
            else:
                placed = place(job, without(empty, [pod for *_, pods in running for pod in pods]))
            if placed:
                starts[row] = now
                running.append((now, job, placed))
            elif not first:
                first = job
                if shortest_first:
                    queue.sort(key=lambda row: jobs[row]["time_limit"])
    return starts
