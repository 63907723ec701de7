"""Turn the jobs of a table into events: each job is a PodGroup ``job-000001`` and its pods."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from functools import lru_cache

from attrs import evolve

from gangsched.manifests import Decoder
from gangsched.manifests.context import GROUPS
from gangsched.manifests.names import LABEL_VALUE
from gangsched.manifests.own_annotations import DELETE_WHEN_FINISHED, DURATION, PREFIX
from gangsched.traces.annotations import JOB_NAME, RECORDED_WAIT, ROW
from gangsched.traces.complaints import Complaints
from gangsched.traces.events import Identity, TraceEvent, TraceHeader
from gangsched.traces.nodes import nodes_of
from gangsched.traces.tables.gangs import Gang, gang_of
from gangsched.traces.tables.jobs import MOST_PODS, PARTITION_LIMIT, UNLIMITED, Job, Size
from gangsched.traces.tables.layouts import LAYOUTS, Layout
from gangsched.traces.tables.pools import Pools
from gangsched.traces.tables.reader import JobReader
from gangsched.traces.tables.rows import Table
from gangsched.traces.tables.variation import Variation
from gangsched_framework.containers import ContainerPort
from gangsched_framework.errors import InputError
from gangsched_framework.gpus import GPU_MILLI
from gangsched_framework.job_columns import COLUMN
from gangsched_framework.job_rules import VOLCANO_JOB_NAME
from gangsched_framework.objects import DEFAULT_SCHEDULER, QUEUE_NAME, Node, Pod, PodGroup, PodSpec
from gangsched_framework.pod_requests import containers_need
from gangsched_framework.pod_spec import JOB_PORT
from gangsched_framework.quantity import UNIT
from gangsched_framework.resources import PODS
from gangsched_framework.volcano.tiers import VOLCANO

TIME_LIMIT = f"{PREFIX}time-limit"


class TableTrace:
    """A job table as an EventSource. The rows are read, all at once, when its jobs or events are first used."""

    def __init__(
        self,
        table: Table,
        layout: Layout,
        complaints: Complaints,
        sha256: Callable[[], str],
        *,
        columns: Mapping[str, str],
        pod_per_gpu: bool,
    ) -> None:
        self.header = TraceHeader(layout.name, layout.name)
        self.decoder = Decoder()
        self.variation = Variation()
        self.shares_gpus = False
        """Whether a pod that uses part of a GPU requests only that part."""
        self._layout = layout
        self._on_default_nodes = False
        self.reader = JobReader(table, layout, columns, complaints)
        self._sha256 = sha256
        self._complaints = complaints
        self._pod_per_gpu = pod_per_gpu
        self.scheduler = DEFAULT_SCHEDULER
        self._node_milli_cpu = 0
        self.pools = Pools()
        self.sizes: Mapping[Size, int] = {}
        """How many jobs have each size, once the jobs are read."""
        self._jobs: list[Job] | None = None
        self.gang_of = lru_cache(maxsize=4096)(self._gang_of)
        """The pods of a job of this size. Call it after ``run_on``."""

    @property
    def extra_columns(self) -> tuple[str, ...]:
        """The names of the cells in ``Job.extra``. They are final once the jobs are read."""
        return self.reader.extras.names

    @property
    def limits_pods(self) -> bool:
        """Whether the kubelet's default limit of pods applies to the nodes."""
        return self._layout.kubernetes

    def sha256(self) -> str:
        return self._sha256()

    def default_nodes(self) -> list[Node]:
        """The nodes for a replay that was given none."""
        self._on_default_nodes = True
        return nodes_of(self._layout.nodes, limit_pods=self.limits_pods) or []

    def run_on(self, nodes: Sequence[Node], profiles: Collection[str]) -> None:
        """Take from the cluster what a table leaves open: the scheduler's name, and how jobs are split into pods."""
        self.scheduler = DEFAULT_SCHEDULER if DEFAULT_SCHEDULER in profiles else next(iter(profiles))
        self._node_milli_cpu = max((node.allocatable.milli_cpu for node in nodes), default=0)
        self.pools = Pools(nodes)

    def jobs(self) -> list[Job]:
        """The jobs by arrival. Each call returns the same list, which ``events`` empties. Raises InputError."""
        if self._jobs is None:
            if not self.decoder.groups:
                self.decoder.tell(f"{self._complaints.name}: jobs are no gangs while the feature gate {GROUPS} is off")
            jobs = self.variation.apply(self.reader.read())
            sizes = Counter([job.size for job in jobs])
            for note in self._notes(jobs, sizes):
                self._complaints.tell(f"  {note}")
            self._set_partition_limits(jobs)
            # Only these sizes can fail to be split, so the others need not be split ahead of time.
            doubtful = {
                size for size in sizes if size.minimum or size.milli_cpu > self._node_milli_cpu or size.gpus > MOST_PODS
            }
            self._jobs = [job for job in jobs if job.size not in doubtful or self._splits(job)] if doubtful else jobs
            self.sizes = sizes if len(self._jobs) == len(jobs) else Counter(job.size for job in self._jobs)
        return self._jobs

    def events(self) -> Iterator[TraceEvent]:
        jobs = self.jobs()
        jobs.reverse()
        while jobs:
            job = jobs.pop()  # frees each row as the replay's own records grow
            for obj in self.objects(job):
                yield TraceEvent(job.submit, job.line, "add", Identity.of(obj), obj)

    def _notes(self, jobs: Sequence[Job], sizes: Mapping[Size, int]) -> Iterator[str]:
        if self._on_default_nodes:
            yield f"nodes: {self._layout.nodes} (set others with --nodes)"
            is_made_up = self._layout.nodes == LAYOUTS[self._layout.name].nodes
            if is_made_up and any(job.recorded_wait is not None for job in jobs):
                yield "warning: the recorded waits come from another cluster than the default nodes; give --nodes"
        if self.variation.seed is not None and self.variation.resample == "jobs":
            yield "warning: drawing jobs with replacement lengthens waits; --resample weeks keeps the load"
        if not self.shares_gpus and (shared := sum(count for size, count in sizes.items() if size.gpu_milli)):
            yield f"warning: jobs that ask for part of a GPU and get a whole one: {shared:,}"
            yield "(--plugin GPUSharing lets them share, except in Volcano sessions)"
        if self._pod_per_gpu and any(size.distinct_nodes and size.pods and size.gpus for size in sizes):
            yield "--pod-per-gpu ignores the number of nodes of jobs with GPUs"
        yield from self.pools.notes(sizes)
        if wide := sum(count for size, count in sizes.items() if self._lacks_nodes(size)):
            yield f"warning: jobs that never start, because they ask for more nodes than they may use: {wide:,}"
            yield "(--columns nodes= ignores the number of nodes)"

    def _set_partition_limits(self, jobs: Sequence[Job]) -> None:
        unknown = 0
        for job in jobs:
            if job.time_limit == PARTITION_LIMIT:
                limit = self.pools.time_limit(job.size)
                job.time_limit, unknown = limit or UNLIMITED, unknown + (limit is None)
        if unknown:
            what = f"jobs with Partition_Limit, for which backfill plans with 365 days: {unknown:,}"
            self._complaints.tell(f"  warning: {what} (add %P and %l to sinfo)")

    def _lacks_nodes(self, size: Size) -> bool:
        if not size.distinct_nodes or (size.gpus and self._pod_per_gpu):
            return False
        return 0 < sum(self.pools.of(size).capacities.values()) < (size.minimum or size.pods)

    def _gang_of(self, size: Size) -> Gang:
        return gang_of(
            size,
            self.pools.of(size),
            largest_milli_cpu=self._node_milli_cpu,
            pod_per_gpu=self._pod_per_gpu,
            shares_gpus=self.shares_gpus,
            by_name=self.scheduler != VOLCANO,
        )

    def _splits(self, job: Job) -> bool:
        try:
            self.gang_of(job.size)
        except InputError as problem:
            self._complaints.add(job.line, problem)
            return False
        return True

    def objects(self, job: Job) -> Iterator[Pod | PodGroup]:
        """The job's PodGroup, then its pods."""
        name, labels, annotations = f"job-{job.number:06d}", _labels(job.queue), _annotations(job, self.extra_columns)
        gang = self.gang_of(job.size)
        specs = _kept_apart(gang.specs, job.number) if gang.one_per_node else gang.specs
        is_volcano_job = self.scheduler == VOLCANO and self.decoder.groups
        if is_volcano_job:
            annotations[VOLCANO_JOB_NAME] = name
        if self.decoder.groups:
            yield PodGroup(
                "default",
                name,
                f"PodGroup|default/{name}#1",
                minimum=gang.minimum,
                priority=job.priority,
                # A pod that restarted alone would wait for ever once the rest of its gang had finished.
                disruption_mode="single" if job.priority is None else "all",
                labels=labels,
                annotations=annotations,
                creation_timestamp=job.submit,
                min_resources=_min_resources(gang) if is_volcano_job else None,
            )
        for number, spec in enumerate(specs):
            yield Pod(
                "default",
                f"{name}-{number}",
                f"Pod|default/{name}-{number}#1",
                spec,
                labels=labels,
                annotations=annotations,
                creation_timestamp=job.submit,
                scheduler_name=self.scheduler,
                priority=job.priority or 0,
                group_name=name if self.decoder.groups else "",
            )


@lru_cache(maxsize=4096)
def _min_resources(gang: Gang) -> Mapping[str, int]:
    """What Volcano's Job controller writes into the PodGroup: the requests of the first ``minimum`` pods."""
    total = Counter({PODS: gang.minimum * UNIT})
    for spec in gang.specs[: gang.minimum]:
        total.update(containers_need(spec))
    return dict(total)


def _kept_apart(specs: Sequence[PodSpec], job: int) -> Sequence[PodSpec]:
    """A host port of the job's own allows one pod per node. Unlike anti-affinity, it keeps the accelerators on."""
    ports = (ContainerPort(job, job, JOB_PORT),)
    own = {spec: evolve(spec, containers=(evolve(spec.containers[0], ports=ports),)) for spec in dict.fromkeys(specs)}
    return [own[spec] for spec in specs]


def _annotations(job: Job, extra_columns: tuple[str, ...]) -> dict[str, str]:
    """The group and its pods share one mapping, which saves memory in long traces."""
    every = {
        DELETE_WHEN_FINISHED: "true",
        ROW: str(job.row),
        DURATION: "" if job.duration is None else f"{job.duration}ns",
        TIME_LIMIT: "" if job.time_limit is None else f"{job.time_limit}ns",
        QUEUE_NAME: job.queue,
        JOB_NAME: job.name,
        GPU_MILLI: str(job.size.gpu_milli or ""),
        RECORDED_WAIT: "" if job.recorded_wait is None else str(job.recorded_wait),
    }
    if extra_columns:
        every.update(zip(_column_keys(extra_columns), job.extra, strict=True))
    return {key: text for key, text in every.items() if text}


@lru_cache(maxsize=4096)
def _labels(queue: str) -> Mapping[str, str]:
    return {"vc": queue} if queue and LABEL_VALUE.accepts(queue) else {}


@lru_cache(maxsize=16)
def _column_keys(names: tuple[str, ...]) -> list[str]:
    return [COLUMN + name for name in names]
