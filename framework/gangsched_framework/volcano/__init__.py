"""The contract of Volcano session plugins: Session, Statement and what they hold (docs/volcano-plugins.md)."""

from gangsched_framework.volcano.callbacks import ABSTAIN, PERMIT, Vote
from gangsched_framework.volcano.infos import JobInfo, NodeInfo, QueueInfo, TaskInfo
from gangsched_framework.volcano.reasons import Diagnosis, Limit, Refusal, Veto
from gangsched_framework.volcano.session import Session, SessionPlugin
from gangsched_framework.volcano.statement import Statement

__all__ = [
    "ABSTAIN",
    "PERMIT",
    "Diagnosis",
    "JobInfo",
    "Limit",
    "NodeInfo",
    "QueueInfo",
    "Refusal",
    "Session",
    "SessionPlugin",
    "Statement",
    "TaskInfo",
    "Veto",
    "Vote",
]
