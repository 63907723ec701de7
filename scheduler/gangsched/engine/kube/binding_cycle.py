"""Completes a binding when the host reports the result of its API call. It is the end of upstream's binding cycle."""

from __future__ import annotations

from gangsched.engine.kube.context import CycleContext
from gangsched.engine.kube.event_handlers import EventHandlers
from gangsched.engine.model.decisions import Decision, RecordEvent, event_note
from gangsched.engine.model.results import NOMINATION_CLEARED, Failure
from gangsched_framework.objects import Pod
from gangsched_framework.status import error


class BindingCycle:
    """Handles the host's answers to Bind decisions. ``Submitter.binding`` holds the unanswered ones."""

    def __init__(self, context: CycleContext, events: EventHandlers) -> None:
        self._context = context
        self._events = events
        self._has_post_bind = any(each.capabilities.hears_of_bindings for each in context.frameworks.values())

    def succeeded(self, key: str, uid: str) -> str:
        """Run PostBind, the last step of upstream's ``bindingCycle``. Returns the pod's node."""
        outcome = self._context.submitter.answered(key, uid)
        if self._has_post_bind:
            pod = outcome.info.pod
            self._context.frameworks[pod.scheduler_name].run_post_bind(pod, outcome.node, outcome.state)
        return outcome.node

    def failed(self, key: str, uid: str, message: str) -> tuple[Decision, ...]:
        """Unreserve, forget and requeue the pod. Upstream: ``handleBindingCycleError``."""
        context = self._context
        outcome = context.submitter.answered(key, uid)
        pod = outcome.info.pod
        self._events.forget_claims(pod)
        context.frameworks[pod.scheduler_name].run_unreserve(outcome.state, pod, outcome.node)
        current = context.world.pods.get(key)
        is_added_again = current is not None and current.uid == pod.uid and not context.world.is_placed(pod)
        self._forget(pod, outcome.node)
        if is_added_again:  # it was deleted during its binding, and a builder has given its namesake the same uid
            return ()
        status = error(f'running Bind plugin "DefaultBinder": {message}')
        before = context.outbox.waiting()  # keep the decisions of an open cycle for that cycle's report
        context.submitter.fail(outcome.info, Failure(status, NOMINATION_CLEARED))
        return context.outbox.take_after(before)

    def failed_in_session(self, pod: Pod, node: str, message: str) -> tuple[Decision, ...]:
        """Forget a pod that Volcano assumed. It needs no requeue, because the next session sees it pending."""
        self._events.forget_claims(pod)
        self._forget(pod, node)
        note = event_note(f"failed to bind to node {node}: {message}")
        return (RecordEvent("Warning", "FailedScheduling", pod.key, note),)

    def _forget(self, pod: Pod, node: str) -> None:
        """Free the pod's resources, and wake the pods that wait for them."""
        self._context.world.forget(pod)
        self._context.submitter.failures_on_nodes += 1
        self._context.submitter.announce_freed_node(pod, node)
