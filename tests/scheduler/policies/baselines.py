"""Conservative backfilling, SRTF and fair share, written from their definitions. They share no code with the engine."""

from tests.scheduler.policies.simulator import NODE, place, without


def conservative(jobs, nodes, size):
    """The start of each row, and the start it was promised on arrival. Jobs are sorted by arrival."""
    booked, starts, promised, now = {}, {}, {}, -1  # booked: row -> (start, its pods as (node, GPUs))

    def free_at(time, rows):
        held = [pod for row in rows if 0 <= time - booked[row][0] < jobs[row]["time_limit"] for pod in booked[row][1]]
        return without([size] * nodes, held)

    def earliest(row, new):
        job, others = jobs[row], [other for other in booked if other != row]
        sizes = [NODE] * (job["gpus"] // NODE) + [job["gpus"] % NODE] * bool(job["gpus"] % NODE)
        for start in sorted({now, *(booked[other][0] + jobs[other]["time_limit"] for other in others)}):
            times = [start, *(at for at, _ in booked.values() if start < at < start + job["time_limit"])]
            free, pods = [min(each) for each in zip(*(free_at(time, others) for time in times), strict=True)], []
            for gpus in sizes:
                slots = [each // gpus for each in without(free, pods)]
                scored = new and start == now and len(set(sizes)) == 1  # else the plan chooses the nodes
                fullness = without(free_at(now, others), pods) if scored else slots
                if any(slots):
                    pods.append((min((node for node in range(nodes) if slots[node]), key=fullness.__getitem__), gpus))
            if len(pods) == len(sizes):
                return start, pods
        raise AssertionError("the job is larger than the cluster")

    while len(starts) < len(jobs):
        ends = {row: start + jobs[row]["duration"] for row, start in starts.items()}
        times = [job["submit"] for job in jobs] + [*ends.values()] + [start for start, _ in booked.values()]
        now = min(time for time in times if time > now)
        if now in ends.values():
            booked = {row: booking for row, booking in booked.items() if ends.get(row) != now}
            for row in booked:
                if row not in starts:
                    booked[row] = min(booked[row], earliest(row, False), key=lambda booking: booking[0])
        for row, job in enumerate(jobs):
            if job["submit"] == now:
                booked[row] = earliest(row, True)
                promised[row] = booked[row][0]
        starts |= {row: now for row, (start, _) in booked.items() if start == now}
    return [starts[row] for row in range(len(jobs))], list(promised.values())


def srtf(jobs, gpus):
    """The end of each row on one pool: at each event, rank all jobs by the time left and run each that still fits."""
    left, ends, now = [job["duration"] for job in jobs], [None] * len(jobs), 0
    while None in ends:
        free, running = gpus, []
        for row in sorted(range(len(jobs)), key=left.__getitem__):
            if left[row] and jobs[row]["submit"] <= now and jobs[row]["gpus"] <= free:
                free -= jobs[row]["gpus"]
                running.append(row)
        step = min([left[row] for row in running] + [job["submit"] - now for job in jobs if job["submit"] > now])
        now += step
        for row in running:
            left[row] -= step
            ends[row] = None if left[row] else now
    return ends


def fairshare(jobs, nodes, half_life, weights):
    """The start of each row. A queue's usage is summed anew each time, from every job that it ever ran."""
    starts, pods, now = {}, {}, -1

    def rank(row):
        queue, usage, held = jobs[row]["queue"], 0, 0
        for other, start in starts.items():
            if jobs[other]["queue"] == queue:
                end, gpus = start + jobs[other]["duration"], jobs[other]["gpus"]
                usage += gpus * (0.5 ** (max(0, now - end) / half_life) - 0.5 ** ((now - start) / half_life))
                held += gpus * (end > now)
        return float(f"{usage / weights[queue]:.9e}"), held / weights[queue], jobs[row]["submit"], row

    while len(starts) < len(jobs):
        times = [job["submit"] for job in jobs] + [start + jobs[row]["duration"] for row, start in starts.items()]
        now = min(time for time in times if time > now)
        while True:
            held = [pod for row in starts if starts[row] + jobs[row]["duration"] > now for pod in pods[row]]
            free = without([NODE] * nodes, held)
            fit = [
                row for row, job in enumerate(jobs) if row not in starts and job["submit"] <= now and place(job, free)
            ]
            if not fit:
                break
            row = min(fit, key=rank)
            starts[row], pods[row] = now, place(jobs[row], free)
    return [starts[row] for row in range(len(jobs))]
