"""The named table formats. Each maps columns for the one reader; docs/reference/traces.md names their sources."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence

from attrs import frozen

from gangsched.traces.tables import slurm
from gangsched.traces.tables.columns import normal, parse_columns
from gangsched.traces.tables.files import swf

PHILLY_HEADER = "submit_s,duration_s,num_gpus,vc"


@frozen
class Layout:
    """One table format.

    ``signature`` lists the column names that identify the format. ``nodes`` is the default of ``--nodes``.

    ``columns`` has the syntax of ``--columns``, with alternatives separated by spaces. If it is empty, the common
    aliases apply.

    ``adapt`` receives a row by normalised column name, and the cells by field. It may rewrite the cells. If the row
    cannot run, it returns the reason.
    """

    name: str
    signature: str = ""
    columns: str = ""
    adapt: Callable[[Mapping[str, str], dict[str, str]], str | None] | None = None
    nodes: str = "80x8gpu"
    counts_nodes: bool = False
    """The field ``pods`` is a number of different nodes."""
    kubernetes: bool = False
    """The trace comes from Kubernetes, so a node runs at most 110 pods however many CPUs it has."""
    dropped: tuple[str, ...] = ()
    """Columns that are neither read nor passed on."""
    window: bool = False
    """If true, a missing time means that the job began before the recorded period, or ended after it."""
    state: str = ""
    """The column that ``adapt`` reads to see whether a job ran. It is also kept as an extra column."""

    @property
    def preset(self) -> dict[str, str]:
        return parse_columns(self.columns)


def _spot_priority(_row: Mapping[str, str], cells: dict[str, str]) -> None:
    if "priority" in cells:
        cells["priority"] = {"hp": "1", "spot": "0"}.get(cells["priority"].lower(), cells["priority"])


def _philly_state(row: Mapping[str, str], _cells: dict[str, str]) -> str | None:
    return row.get("cannotrun")


# In Helios and Acme the column `queue` is a waiting time. Acme's Kalos table counts that wait into `duration`.
_SENSETIME = "submit=submit_time,start=start_time,end=end_time,gpus=gpu_num,cpu=cpu_num,pods=node_num,name=job_id"
_ALIBABA_TIMES = "submit=creation_time:s,start=scheduled_time:s,end=deletion_time:s"
_LARGE_NODES = "80x8gpu,cpu=192,memory=2Ti"

_ALL = (
    Layout("philly", PHILLY_HEADER),
    Layout(
        "philly-log",
        columns="submit=submitted_time,duration=attempts:ns,gpus=gpus,pods=detail,name=jobid,queue=vc,start=start_time",
        adapt=_philly_state,
        counts_nodes=True,
    ),
    Layout(
        "helios",
        "vc,gpu_num,cpu_num,node_num,submit_time,start_time,end_time,queue",
        f"{_SENSETIME},queue=vc",
        counts_nodes=True,
        dropped=("duration", "queue"),
    ),
    Layout(
        "acme",
        "gpu_num,cpu_num,node_num,submit_time,start_time,end_time,queue,type",
        f"{_SENSETIME},memory_per_pod=mem_per_pod_GB,queue=type",
        counts_nodes=True,
        dropped=("duration", "queue"),
        nodes=_LARGE_NODES,
    ),
    Layout(
        "openb",
        "cpu_milli,memory_mib,num_gpu,gpu_milli,creation_time",
        f"{_ALIBABA_TIMES},gpus_per_pod=num_gpu,cpu_per_pod=cpu_milli,memory_per_pod=memory_mib,name=name,"
        "gpu_model=gpu_spec,gpu_milli=gpu_milli",
        kubernetes=True,
        nodes=_LARGE_NODES,
    ),
    Layout(
        "dlrm",
        "instance_sn,app_name,gpu_request",
        f"{_ALIBABA_TIMES},gpus_per_pod=gpu_request,cpu_per_pod=cpu_request,memory_per_pod=memory_request:GiB,"
        "name=instance_sn,queue=app_name",
        nodes="4000x8gpu,cpu=192,memory=2Ti",
        window=True,
        kubernetes=True,
    ),
    Layout(
        "spot-gpu",
        "organization,gpu_request,worker_num,job_type",
        "submit=submit_time:s,duration=duration,gpus_per_pod=gpu_request,cpu_per_pod=cpu_request,pods=worker_num,"
        "name=job_name,queue=organization,priority=job_type,gpu_model=gpu_model",
        _spot_priority,
        _LARGE_NODES,
        kubernetes=True,
    ),
    Layout("sacct", columns=slurm.COLUMNS, adapt=slurm.adapt, counts_nodes=True, dropped=slurm.DROPPED, state="State"),
    Layout("swf", columns=swf.COLUMNS, adapt=swf.adapt, dropped=("cpu_time", "used_memory"), state="status"),
    Layout("batsim", columns="submit=subtime:s,duration=delay:s,cpu=res,name=id,time_limit=walltime:s"),
    Layout(
        "workloads",
        columns="submit=created:ns,duration=ran:ns,wait=waited:ns,name=name,queue=queueName,pods=count,minimum=minCount,"
        "gpus_per_pod=gpus,cpu_per_pod=cpu,memory_per_pod=memory:B,priority=priority,"
        "time_limit=maximumExecutionTimeSeconds:s",
        kubernetes=True,
        state="state",
    ),
    Layout("table"),
)
LAYOUTS = {layout.name: layout for layout in _ALL}


def detect_layout(header: Sequence[str]) -> Layout:
    names = set(map(normal, header))
    for layout in _ALL:
        if layout.signature and names.issuperset(map(normal, layout.signature.split(","))):
            return layout
    return LAYOUTS["sacct" if slurm.is_sacct(names) else "table"]
