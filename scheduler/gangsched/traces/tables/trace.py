"""Turn the jobs of a table into events: each job is a PodGroup ``job-000001`` and its pods."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from functools import lru_cache

from gangsched.documents.errors import InputError, found
from gangsched.manifests import Decoder
from gangsched.manifests.context import GROUPS
from gangsched.manifests.names import LABEL_VALUE
from gangsched.manifests.own_annotations import DELETE_WHEN_FINISHED, DURATION, PREFIX
from gangsched.traces.annotations import JOB_NAME, ROW
from gangsched.traces.complaints import Complaints
from gangsched.traces.events import Identity, TraceEvent, TraceHeader
from gangsched.traces.nodes import GPU, GPU_MODEL, nodes_of
from gangsched.traces.tables.layouts import Layout
from gangsched.traces.tables.reader import MOST_PODS, Job, JobReader, Size
from gangsched.traces.tables.rows import Table
from gangsched.traces.tables.variation import Variation
from gangsched_framework.gpus import GPU_MILLI
from gangsched_framework.objects import DEFAULT_SCHEDULER, QUEUE_NAME, Container, Node, Pod, PodGroup, PodSpec
from gangsched_framework.pod_spec import NodeAffinity, NodeSelectorTerm, Requirement
from gangsched_framework.quantity import UNIT
from gangsched_framework.resources import CPU, MEMORY

GPUS_PER_POD = 8

TIME_LIMIT = f"{PREFIX}time-limit"


class TableTrace:
    """A job table as an EventSource. The rows are read, all at once, when the first event is asked for."""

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
        self._node_milli_cpu = self._node_gpus = 0
        self._nodes_have_models = False

    def sha256(self) -> str:
        return self._sha256()

    def default_nodes(self) -> list[Node]:
        """The nodes for a replay that was given none."""
        self._on_default_nodes = True
        return nodes_of(self._layout.nodes) or []

    def run_on(self, nodes: Sequence[Node], profiles: Collection[str]) -> None:
        """Take from the cluster what a table leaves open: the scheduler's name, and how many CPUs fit in one pod."""
        self.scheduler = DEFAULT_SCHEDULER if DEFAULT_SCHEDULER in profiles else next(iter(profiles))
        self._node_milli_cpu = max((node.allocatable.milli_cpu for node in nodes), default=0)
        self._node_gpus = max((node.allocatable.get(GPU) for node in nodes), default=0)
        self._nodes_have_models = any(GPU_MODEL in node.labels for node in nodes)

    def events(self) -> Iterator[TraceEvent]:
        if not self.decoder.groups:
            self.decoder.tell(f"{self._complaints.name}: jobs are no gangs while the feature gate {GROUPS} is off")
        jobs = self.variation.apply(self.reader.read())
        if self._on_default_nodes:
            self._complaints.tell(f"  nodes: {self._layout.nodes} (set others with --nodes)")
        if not self.shares_gpus and (shared := sum(job.size.gpu_milli > 0 for job in jobs)):
            self._complaints.tell(f"  jobs that ask for part of a GPU and get a whole one: {shared:,}")
            self._complaints.tell("  (--plugin GPUSharing lets them share, except in Volcano sessions)")
        if not self._nodes_have_models and any(job.size.gpu_models for job in jobs):
            self._complaints.tell(f"  GPU models are ignored: no node has the label {GPU_MODEL}")
        if 0 < self._node_gpus < GPUS_PER_POD and not self._pod_per_gpu:
            if large := sum(job.size.gpus > self._node_gpus and not job.size.pods for job in jobs):
                self._complaints.tell(f"  jobs whose pods, of up to {GPUS_PER_POD} GPUs, fit no node: {large:,}")
                self._complaints.tell("  (--pod-per-gpu or a column pods spreads them over more nodes)")
        specs_of = lru_cache(maxsize=1024)(self._specs)
        jobs.reverse()
        while jobs:
            job = jobs.pop()  # frees each row as the replay's own records grow
            try:
                specs = specs_of(job.size)
            except InputError as problem:
                self._complaints.add(job.line, problem)
                continue
            for obj in self._objects(job, specs):
                yield TraceEvent(job.submit, job.line, "add", Identity.of(obj), obj)

    def _specs(self, size: Size) -> list[PodSpec]:
        """One spec per pod. CPU and memory are divided in proportion to ``weights``."""
        if size.gpus and (self._pod_per_gpu or not size.pods):
            weights = gpus = pieces(size.gpus, 1 if self._pod_per_gpu else GPUS_PER_POD)
        elif not size.pods and size.milli_cpu > self._node_milli_cpu > 0:
            weights = pieces(size.milli_cpu, self._node_milli_cpu)
            gpus = (0,) * len(weights)
        else:
            weights = (1,) * (size.pods or 1)
            each, rest = divmod(size.gpus, len(weights))
            gpus = tuple(each + (number < rest) for number in range(len(weights)))
        if size.minimum > len(gpus) and not size.pods:
            raise found(str(size.minimum), f"at most the number of pods, {len(gpus)}", "minimum")
        total, models = sum(weights), size.gpu_models if self._nodes_have_models else ()
        part = size.gpu_milli if self.shares_gpus else 0
        return [
            _spec(count, part, size.milli_cpu * weight // total, size.memory * weight // total, models)
            for count, weight in zip(gpus, weights, strict=True)
        ]

    def _objects(self, job: Job, specs: list[PodSpec]) -> Iterator[Pod | PodGroup]:
        name, labels, annotations = f"job-{job.number:06d}", _labels(job.queue), _annotations(job)
        # Where --pod-per-gpu cuts the table's pods further, the minimum stays the same part of the job.
        minimum = -(-job.size.minimum * len(specs) // (job.size.pods or len(specs)))
        if self.decoder.groups:
            yield PodGroup(
                "default",
                name,
                f"PodGroup|default/{name}#1",
                minimum=minimum or len(specs),
                priority=job.priority,
                # A pod that restarted alone would wait for ever once the rest of its gang had finished.
                disruption_mode="single" if job.priority is None else "all",
                labels=labels,
                annotations=annotations,
                creation_timestamp=job.submit,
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


def pieces(amount: int, most: int) -> tuple[int, ...]:
    """What each pod of a job gets: as many full pods as go in, then the rest. Raises InputError."""
    if amount > most * MOST_PODS:
        raise found(f"a job of {-(-amount // most):,} pods", f"at most {MOST_PODS:,}")
    return (most,) * (amount // most) + ((amount % most,) if amount % most else ())


def _annotations(job: Job) -> dict[str, str]:
    """The group and its pods share one mapping, which saves memory in long traces."""
    every = {
        DELETE_WHEN_FINISHED: "true",
        ROW: str(job.row),
        DURATION: "" if job.duration is None else f"{job.duration}ns",
        TIME_LIMIT: "" if job.time_limit is None else f"{job.time_limit}ns",
        QUEUE_NAME: job.queue,
        JOB_NAME: job.name,
        GPU_MILLI: str(job.size.gpu_milli or ""),
    }
    return {key: text for key, text in every.items() if text}


@lru_cache(maxsize=4096)
def _labels(queue: str) -> Mapping[str, str]:
    return {"vc": queue} if queue and LABEL_VALUE.accepts(queue) else {}


@lru_cache(maxsize=4096)
def _spec(gpus: int, part: int, milli_cpu: int, memory: int, models: tuple[str, ...]) -> PodSpec:
    """Pods of one size share one spec, so whatever is derived from it is computed once."""
    devices = {GPU_MILLI: part * UNIT} if part and gpus == 1 else {GPU: gpus * UNIT}
    amounts = {**devices, CPU: milli_cpu * UNIT // 1000, MEMORY: memory * UNIT}
    requests = {name: amount for name, amount in amounts.items() if amount}
    affinity = NodeAffinity((NodeSelectorTerm((Requirement(GPU_MODEL, "In", models),)),)) if models else None
    return PodSpec((Container("train", requests=requests, limits=requests),), node_affinity=affinity)
