"""The contract of Volcano session plugins: Session, Statement and what they hold (docs/volcano-plugins.md)."""

from gangsched_framework.volcano.callbacks import ABSTAIN, PERMIT, Vote
from gangsched_framework.volcano.infos import JobInfo, NodeInfo, QueueInfo, SubJobInfo, TaskInfo
from gangsched_framework.volcano.reasons import Diagnosis, Limit, Refusal, Veto
from gangsched_framework.volcano.session import Session, SessionPlugin
from gangsched_framework.volcano.statement import Statement
from gangsched_framework.volcano.topology import HyperNodeInfo, Topology

__all__ = [
    "ABSTAIN",
    "PERMIT",
    "Diagnosis",
    "HyperNodeInfo",
    "JobInfo",
    "Limit",
    "NodeInfo",
    "QueueInfo",
    "Refusal",
    "Session",
    "SessionPlugin",
    "Statement",
    "SubJobInfo",
    "TaskInfo",
    "Topology",
    "Veto",
    "Vote",
]
