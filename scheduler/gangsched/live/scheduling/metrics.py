"""Prometheus metrics. Those that kube-scheduler also has use its names and labels, so that its dashboards work."""

from __future__ import annotations

from functools import partial

from prometheus_client import CollectorRegistry, Counter, Gauge, Histogram, ProcessCollector


class Metrics:
    def __init__(self) -> None:
        self.registry = CollectorRegistry()
        ProcessCollector(registry=self.registry)
        counter, gauge = partial(Counter, registry=self.registry), partial(Gauge, registry=self.registry)
        histogram = partial(Histogram, registry=self.registry)
        self.attempts = counter("scheduler_schedule_attempts_total", "Attempts of pods.", ["result", "profile"])
        self.attempt_seconds = histogram(
            "scheduler_scheduling_attempt_duration_seconds",
            "Duration of a pod's cycle and its binding.",
            ["result", "profile"],
            buckets=[0.001 * 2**power for power in range(15)],
        )
        self.pending = gauge("scheduler_pending_pods", "Pods that wait, by queue.", ["queue"])
        self.preemption_attempts = counter("scheduler_preemption_attempts_total", "Preemptions that named victims.")
        self.preemption_victims = histogram(
            "scheduler_preemption_victims", "Pods that a preemption evicted.", buckets=[2**power for power in range(7)]
        )
        self.leader = gauge("leader_election_master_status", "1 while this copy holds the Lease.", ["name"])
        self.incomplete_gangs = gauge("gangsched_incomplete_gangs", "Gangs that hold nodes below their minimum.")
        self.preemption_limits = counter("gangsched_preemption_limit_reached_total", "Preemptors at their limit.")
        self.stale_watches = gauge("gangsched_stale_watches", "Resources whose watch is broken.")

    def attempted(self, result: str, profile: str, seconds: float) -> None:
        self.attempts.labels(result, profile).inc()
        self.attempt_seconds.labels(result, profile).observe(seconds)

    def end_term(self) -> None:
        """Reset the gauges when leadership ends. A standby must not go on reporting what it saw as leader."""
        self.pending.clear()
        self.incomplete_gangs.set(0)
        self.stale_watches.set(0)
