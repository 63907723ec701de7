"""A controller for jobs that wait for other jobs. A pod's annotation names the job that must end first."""

from gangsched.controllers import Controller

AFTER = "example.com/after"


class RunAfter(Controller):
    def __init__(self):
        self.ending = set()  # the jobs of which a pod has succeeded
        self.ended = set()

    def succeeded(self, pod):
        if pod.workload:
            kind, name = pod.workload
            self.ending.add(f"{kind.lower()}/{pod.namespace}/{name}")

    def reconcile(self, client):
        if self.ending:
            self.ended |= self.ending - client.cluster.jobs.keys()
            self.ending -= self.ended

    def holds(self, pod):
        first = pod.annotations.get(AFTER)
        return f"{first} has not ended" if first and first not in self.ended else ""

    def export_state(self):
        return {"ending": self.ending, "ended": self.ended}

    def restore_state(self, state):
        self.ending, self.ended = state["ending"], state["ended"]
