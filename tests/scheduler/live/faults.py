"""One seed of the fault test: random gangs and faults, with the test as kubelet and as controller."""

import copy
import itertools
import json
import multiprocessing
import os
import random
import re
import time
from collections import Counter, defaultdict

from gangsched.cli.main import main
from gangsched.live.client import api as client
from gangsched.live.client import clock
from gangsched.live.scheduling import cache, setbacks
from tests.claim_manifests import node
from tests.scheduler.live.control_plane import LEASES, PODS, path_of
from tests.scheduler.live.objects import COSCHEDULING, VOLCANO, job, owned, pod
from tests.scheduler.live.proxy import FaultyProxy

PRIORITIES = {"": 0, "middle": 50, "high": 100}
_NODES = 8
_GRACE_PERIODS = (0, 1, 3, 6, 12)
"""In calls of ``tend``. A pod is replaced at once, so most replacements meet their predecessors."""
_NEW_PROCESS = "--- a new process ---\n"
_PROCESSES = multiprocessing.get_context("forkserver")  # a restart then costs no imports
_PROCESSES.set_forkserver_preload(
    [__name__, "gangsched.cli.live", "gangsched.live.scheduling.serve", "structlog", "pytest"]
)


def _schedule(kubeconfig, log):
    """The real command, with shorter timers."""
    client.WATCH_SECONDS, client.WATCH_GRACE, setbacks._FIRST_PAUSE = 3, 2, 1
    cache._COMPACT_AFTER = 0
    for stream in (1, 2):
        os.dup2(os.open(log, os.O_WRONLY | os.O_APPEND), stream)
    main(["schedule", "--allow-preemption", "--lease-seconds", "6", "--kubeconfig", kubeconfig])


class FaultRun:
    """A job is a gang, or a loose pod as a gang of one. Pod names are ``JOB-N``, and a node has 4 CPUs.

    Every second one of the first nodes runs a DaemonSet's pod of priority 0. A node that is unreachable or refuses
    bindings stays so.

    When a gang loses a pod, its controller replaces that pod, as a Job does, or all its pods, as a JobSet does.
    """

    def __init__(self, plane, seed):
        self.plane, self.random, self._per_request = plane, random.Random(seed), random.Random(seed)
        self.jobs, self.nodes, self.pods, self._grace = {}, [], {}, {}
        self.counts, self.outage, self.kill_at = Counter(), None, None
        self._groups, self._restarts_whole = {}, set()
        self._survivors = set()
        """The pods that were bound when their gang lost a pod or a node. Only they may end in a gang in part."""
        self.victims_of_one_round_each, self._node_numbers = 0, itertools.count()
        self.daemons, self.unreachable, self.refusing = {}, set(), set()
        self._aimed_at = defaultdict(set)
        """By node, the pods that sent a binding for it."""
        self._tried = set()
        """The pods that sent a binding, even as the dry run of a preemption."""
        self.proxy = FaultyProxy(plane, self._fault, user="admin")
        self.log = plane.folder / f"seed-{seed}.log"
        self.log.touch()
        for _ in range(_NODES):
            self._add_node()
        for _ in range(8):
            self._submit("", self.random.choice([1, 2, 2, 3]))
        self._start()

    def close(self):
        self.scheduler.kill()
        self.scheduler.join()
        self.proxy.close()

    def disturb(self):
        """An outage, often a second fault, and jobs that run into them. Old jobs end to make room."""
        pick = self.random.choice
        target = pick(["binding", "-1/binding", "DELETE", "/pods/", "/pods/", "status|events", "watch=", "."])
        self.outage = target, pick([429, 500, 503, "lost"]), 0.2 if target == "." else pick([0.5, 1])
        match pick(["hang", "hang", "node", "unreachable", "refusing", "kill", "kill", *["none"] * 3]):
            case "hang":
                self.proxy.hang(pick(["pods", "nodes", "podgroups"]))
            case "node":
                self.nodes.remove(name := self._lose_node("node deletions"))
                self.plane.delete(f"/api/v1/nodes/{name}")
            case "unreachable":
                self.unreachable.add(name := self._lose_node("unreachable nodes"))
                taints = [{"key": "node.kubernetes.io/unreachable", "effect": "NoSchedule"}]
                self.plane.admin.request("PATCH", f"/api/v1/nodes/{name}", {"spec": {"taints": taints}})
            case "refusing":
                self.refusing.add(self._lose_node("refusing nodes"))
            case "kill":
                self.kill_at = pick(["-1/binding", "DELETE", "status"])
        if len(self.jobs) > 10:
            self._finish(pick(list(self.jobs)[8:]))
        self._submit(pick(["middle", "high"]), pick([1, 2, 3]))
        self.resubmit()

    def resubmit(self):
        """Delete a gang and create it again under its name, while its old pods still hold their nodes."""
        self.pods = self._list()
        name = self.random.choice([name for name in self.jobs if name in self._groups] or list(self.jobs))
        with_group, collected_late = self.random.random() < 0.5, self.random.random() < 0.5
        self.counts["resubmissions"] += 1
        template, *rest = self.jobs[name]
        self.jobs[name] = owned(template, "Job", name, f"{name}-{self.counts['resubmissions']}"), *rest
        # Creation times have whole seconds, so they cannot tell two Jobs of one second apart.
        this_second = clock.timestamp().partition(".")[0]
        old = {key: each for key, each in self.pods.items() if key.startswith(f"{name}-")}
        for key, each in old.items():
            if key not in self._grace:
                self._begin_grace(key)
            if not collected_late or each["metadata"]["creationTimestamp"] >= this_second:
                self._remove(key, grace_seconds=30)
        if with_group and name in self._groups:
            self.plane.delete(path_of(self._groups[name]))
            self.plane.create(self._groups[name])
        size = self.jobs[name][1]
        first = self._add_pod(name)
        if size > 1:  # a Job's slow start: the first pod is alone for a moment
            time.sleep(0.2)
            assert first not in self._tried, f"{first} was to be bound before its gang existed; see {self.log}"
        for _ in range(size - 1):
            self._add_pod(name)

    def _lose_node(self, how):
        """A working node, for which a new one is added. Gangs that are being bound may lose their room with it."""
        name = self.random.choice(self._working())
        self.counts[how] += 1
        self.pods = self._list()
        for each in self._partly_bound():
            self._survivors |= self._bound_pods(each)
        self._add_node()
        return name

    def _working(self):
        return [name for name in self.nodes if name not in self.unreachable | self.refusing]

    def _list(self):
        pods = self.plane.items(PODS)
        for name in self.daemons.values():
            assert "deletionTimestamp" not in pods.pop(name)["metadata"], f"{name} of the DaemonSet was evicted"
        return pods

    def in_part(self):
        """The gangs in part that have a pod which was bound without the others.

        A gang is not among them if a waiting pod was on its way to a node that was lost.
        """
        aimed_at_lost = {
            name for node, names in self._aimed_at.items() if node not in self._working() for name in names
        }
        waiting = {name for name, each in self.pods.items() if "nodeName" not in each["spec"]}
        lost_room = {name.split("-")[0] for name in aimed_at_lost & waiting}
        return {name for name in self._partly_bound() - lost_room if self._bound_pods(name) - self._survivors}

    def _partly_bound(self):
        return {name for name, (_, size, *_) in self.jobs.items() if 0 < self.bound(name) < size}

    def _finish(self, name):
        del self.jobs[name]
        for member in self.plane.items(PODS):
            if member.startswith(f"{name}-"):
                self._remove(member)

    def tend(self):
        """Restart the scheduler, end grace periods, and replace the pods that were evicted or lost their node."""
        time.sleep(0.2)
        if not self.scheduler.is_alive():
            assert self.scheduler.exitcode in (-9, 2)  # 2: it could not read the cluster at its start
            self.plane.delete(LEASES)  # else most faults would pass while the Lease expires
            self._start()
        self.pods = self._list()
        assert min(self._free().values()) >= 0, f"a node is overcommitted: {self._free()}"
        for name, each in self.pods.items():
            self._tend_pod(name, each)
        for name, (_, size, _, _) in self.jobs.items():
            if len(self._members(name)) < size:
                if name in self._restarts_whole:
                    self._delete_members(name)
                self._survivors |= self._bound_pods(name)
                for _ in range(size - len(self._members(name))):
                    self._add_pod(name)

    def _tend_pod(self, name, manifest):
        """Act as the pod's kubelet and as the garbage collectors. No pod on an unreachable node ever ends."""
        on, terminating = manifest["spec"].get("nodeName"), "deletionTimestamp" in manifest["metadata"]
        if name not in self._grace:
            if not terminating and on in (None, *self.nodes) and on not in self.unreachable:
                return
            self.counts["evictions"] += terminating
            self._begin_grace(name)
        self._grace[name] -= 1
        if self._grace[name] < 0:
            self._remove(name, grace_seconds=30 if on in self.unreachable else 0)

    def _begin_grace(self, name):
        self._grace[name] = _GRACE_PERIODS[len(self._grace) % len(_GRACE_PERIODS)]

    def _delete_members(self, name):
        for each in self._members(name):
            self._begin_grace(each["metadata"]["name"])
            self._remove(each["metadata"]["name"], grace_seconds=30)

    def _add_pod(self, name):
        template, _, cpu, priority = self.jobs[name]
        self.counts["replacements"] += 1
        self.victims_of_one_round_each += cpu // 2 if priority else 0
        new = copy.deepcopy(template)
        new["metadata"]["name"] = f"{name}-r{self.counts['replacements']}"
        self.plane.create(new)
        return new["metadata"]["name"]

    def unsettled(self):
        """The pods that are leaving, and the jobs that wait although they fit, if need be by preemption."""
        log = self._log_of_each_process()[-1]  # a new process may preempt again
        leaving = (name for name in self.pods if name in self._grace)
        found = [name for name in leaving if self.pods[name]["spec"].get("nodeName") not in self.unreachable]
        for name, (_, size, cpu, priority) in self.jobs.items():
            free = self._free(0 if re.search(rf"/{name}(-\w+)? has reached the limit", log) else priority)
            if 0 < size - self.bound(name) <= sum(free[node] // cpu for node in self._working()):
                found.append(name)
        return found

    def bound(self, name):
        return len(self._bound_pods(name))

    def _bound_pods(self, name):
        return {each["metadata"]["name"] for each in self._members(name) if "nodeName" in each["spec"]}

    def most_preemptions_in_a_row(self):
        """Of one job in one process, without a binding in between."""
        most = 0
        for log in self._log_of_each_process():
            rounds = Counter()
            for evicts, binds in re.findall(r"default/(\w+)\S* has evicted|Scheduled default/(\w+)", log):
                rounds[evicts or binds] = rounds[evicts] + 1 if evicts else 0
                most = max(most, *rounds.values())
        return most

    def _log_of_each_process(self):
        return self.log.read_text().split(_NEW_PROCESS)

    def _remove(self, name, grace_seconds=0):
        try:
            self.plane.admin.request("DELETE", f"{PODS}/{name}", {"gracePeriodSeconds": grace_seconds}, timeout=120)
        except client.ApiError as error:
            if error.code != 404:  # a victim that was only assumed on its node has no grace period
                raise

    def _members(self, name):
        return [each for key, each in self.pods.items() if key.startswith(f"{name}-") and key not in self._grace]

    def _free(self, lowest_priority=0):
        free = {node: 3.5 if node in self.daemons else 4 for node in self.nodes}
        for name, each in self.pods.items():
            _, _, cpu, priority = self.jobs[name.split("-")[0]]
            if (on := each["spec"].get("nodeName")) in free and priority >= lowest_priority:
                free[on] -= cpu
        return free

    def _fault(self, method, path, body):
        if "/binding" in path and body:  # a kill can come between the headers and the body
            binding = json.loads(body)
            self._tried.add(binding["metadata"]["name"])
            if "dryRun" not in path:
                self._aimed_at[binding["target"]["name"]].add(binding["metadata"]["name"])
            if binding["target"]["name"] in self.refusing:
                return 422
        request, kill_at, outage = f"{method} {path}", self.kill_at, self.outage
        if kill_at and kill_at in request:
            self.kill_at = None
            self.counts["kills"] += 1
            self.scheduler.kill()
            return 503
        if outage and re.search(outage[0], request) and self._per_request.random() < outage[2]:
            return outage[1]

    def _start(self):
        with self.log.open("a") as log:
            log.write(_NEW_PROCESS)
        process = _PROCESSES.Process(target=_schedule, args=(self.plane.kubeconfig("proxy"), self.log), daemon=True)
        process.start()
        self.scheduler = process

    def _add_node(self):
        number = next(self._node_numbers)
        self.plane.create(node(name := f"n{number}", "a"))
        self.nodes.append(name)
        # On a later node the scheduler could fill the room before its watch shows the DaemonSet's pod.
        if number % 2 and number < _NODES:
            daemon = pod(f"agent{number}", cpu="500m", nodeName=name, schedulerName="default-scheduler")
            self.plane.create(owned(daemon, "DaemonSet", "agent", "agent"))
            self.daemons[name] = daemon["metadata"]["name"]

    def _submit(self, priority, size):
        name, cpu, api = (
            f"j{self.counts['jobs']}",
            self.random.choice([2, 4]),
            self.random.choice([VOLCANO, COSCHEDULING]),
        )
        objects = job(name, size, api, cpu=cpu) if size > 1 else [pod(f"{name}-0", cpu=cpu)]
        for each in objects[:1] if api == VOLCANO else objects[-size:]:  # Volcano's is on the group alone
            each["spec"]["priorityClassName"] = priority
        objects[-size:] = [owned(each, "Job", name, name) for each in objects[-size:]]
        if size > 1:
            self._groups[name] = objects[0]
        if self.random.random() < 0.5:
            self._restarts_whole.add(name)
        self.counts["jobs"] += 1
        self.victims_of_one_round_each += size * cpu // 2 if priority else 0
        self.jobs[name] = objects[-1], size, cpu, PRIORITIES[priority]
        self.plane.create(*objects)
