"""Fills the gaps in a dump that would hide every cause, such as missing claims, by stated assumptions.

Remedies are proved under the same assumptions.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from functools import partial

from attrs import evolve

from gangsched.config.scheduler_plugins import COSCHEDULING
from gangsched.manifests.dumps.facts import Facts
from gangsched.manifests.objects.groups import COSCHEDULING_API
from gangsched.manifests.workloads.keys import workload_key
from gangsched.why.evidence.observed import without_unread_volumes
from gangsched.why.model import Assumption, Simulator
from gangsched.why.state.cluster import Cluster, was_refused
from gangsched.why.state.jobs import Job
from gangsched.why.wording import listed
from gangsched_framework.volcano.tiers import VOLCANO


def assumptions(given: Cluster, asked: Sequence[Job]) -> tuple[Assumption, ...]:
    """The assumptions that this input needs.

    Pods that the cluster has refused are created only for the ``asked`` jobs, to find their next cause. The refused
    pods of other jobs take no room.
    """
    found = []
    if keys := {workload_key(pod) for job in asked for pod in job.pods} & given.facts.refused.keys():
        found.append(Assumption("its controller creates the missing pods", partial(_create_refused, keys)))
    if given.lacks_volumes:
        found.append(Assumption("the claims that the input lacks rule out no node", without_unread_volumes))
    if names := unknown_coschedulers(given):
        text = f"{listed(names)} has the profile of {given.engine.config.profiles[0].scheduler_name}"
        found.append(Assumption(text, _add_coschedulers))
    return tuple(found)


def assuming(given: Cluster, assumed: Sequence[Assumption]) -> Cluster:
    if not assumed:
        return given
    engine = given.engine.fork()
    for each in assumed:
        each.apply(engine)
    return Cluster(engine)


def unknown_coschedulers(given: Cluster) -> list[str]:
    """Names of schedulers that have no profile here but have refused a pod of a scheduler-plugins gang.

    Each of them is a build of kube-scheduler.
    """
    groups = (group for group in given.view.forest.groups() if group.api_group == COSCHEDULING_API)
    names = {pod.scheduler_name for group in groups for pod in given.jobs.below(group.key) if was_refused(pod)}
    return sorted(names - {*given.view.profiles, VOLCANO})


def _add_coschedulers(engine: Simulator) -> None:
    config = engine.config
    usual = evolve(config.profiles[0], not_modelled=(COSCHEDULING,))
    if added := [evolve(usual, scheduler_name=name) for name in unknown_coschedulers(Cluster(engine))]:
        engine.reconfigure(evolve(config, profiles=(*config.profiles, *added)))


def _create_refused(workloads: Collection[str], engine: Simulator) -> None:
    for key in workloads:
        Facts(engine.decoder.context.facts).forget_refusal(key)
    engine.api_server.admission.retry_all()
    engine.api_server.admission.release()
