"""Unlike pods and gangs whose retries are skipped while they lack room, against an engine that runs every retry."""

from random import Random

import pytest

from benchmarks.switches import OFF
from gangsched import Engine, replay_trace
from gangsched.engine.model.settings import SECOND
from gangsched_framework.preemption.pod_preemption import PodPreemption
from tests.budget import seeds
from tests.claim_manifests import HOST, STORAGE, ZONE, gang, manifest, nodes_with, pod, pv, pvc, storage_class
from tests.properties.test_repeated_failures import config
from tests.properties.test_unseen_retries import counted

GAPS = (0, 1, 3, 11, 45, 45, 90, 400)
TAINT = {"key": "reserved", "effect": "NoSchedule"}
REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"
OF_APP = {"labelSelector": {"matchLabels": {"app": "x"}}}
SPREAD = {"maxSkew": 1, "topologyKey": ZONE, "whenUnsatisfiable": "DoNotSchedule", **OF_APP}
NAMED_NODE = {"nodeSelectorTerms": [{"matchFields": [{"key": "metadata.name", "operator": "In", "values": ["n9"]}]}]}
RULES = [
    *[{}] * 4,
    {"nodeSelector": {ZONE: "a"}},
    {"nodeSelector": {ZONE: "b"}},
    {"tolerations": [{"key": "reserved", "operator": "Exists"}]},
    {"topologySpreadConstraints": [SPREAD]},
    {"affinity": {"podAntiAffinity": {REQUIRED: [{"topologyKey": HOST, **OF_APP}]}}},
    {"affinity": {"nodeAffinity": {REQUIRED: NAMED_NODE}}},
]
RIGHTS = [*[{}] * 5, {"priority": 5}, {"priority": 9}, {"priority": 5, "preemptionPolicy": "Never"}]


def node(name, zone, cpu=4, **spec):
    allocatable = {"cpu": cpu, "memory": "8Gi", "pods": 110}
    labels = {HOST: name, ZONE: zone}
    return manifest("v1", "Node", name, {"labels": labels}, spec=spec, status={"allocatable": allocatable})


def zonal_volume(name, *, affinity="", label=""):
    """A bound volume and its claim. VolumeBinding reads the zone in ``affinity``, and VolumeZone that in ``label``."""
    spec = {
        "storageClassName": "",
        "claimRef": {"namespace": "default", "name": name},
        "csi": {"driver": "disk", "volumeHandle": name},
    }
    if affinity:
        spec["nodeAffinity"] = {"required": nodes_with(ZONE, affinity)}
    bound = {"status": {"phase": "Bound"}}
    completed = {"annotations": {"pv.kubernetes.io/bind-completed": "yes"}}
    volume = pv(name, meta={"labels": {ZONE: label} if label else {}}, **spec)
    return [volume | bound, pvc(name, of="", meta=completed, volumeName=name) | bound]


def volume_limit(name, count):
    driver = {"name": "disk", "nodeID": name, "allocatable": {"count": count}}
    return manifest(STORAGE, "CSINode", name, spec={"drivers": [driver]})


class Story:
    """Draws arrivals, ends and edits. It seldom reads a waiting job, since that ends the skipping."""

    def __init__(self, seed, folder, **options):
        self.rng, self.file = Random(seed), folder / "saved"
        self.pods, self.claims, self.seen, self.cycles = [], [], [], []
        self.engine = counted(Engine(on_warning=lambda _: None, **options), self.cycles)
        self.engine.apply(storage_class("late"), *(self.some_node(at) for at in range(5)))

    def some_node(self, at):
        spec = self.rng.choice([*[{}] * 5, {"unschedulable": True}, {"taints": [TAINT]}])
        return node(f"n{at}", "ab"[at % 2], self.rng.choice((3, 4, 6)), **spec)

    def some_volume(self, name):
        zone = self.rng.choice("ab")
        zones = self.rng.choice([{"affinity": zone}, {"label": zone}, {"affinity": zone, "label": "a"}, {}])
        return zonal_volume(name, **zones)

    def some_pod(self, rights, group=""):
        rng, name = self.rng, f"{self.rng.choice('abc')}{len(self.pods)}"
        stored = rng.choice([[], self.some_volume(name), self.some_volume(name), [pvc(name, of="late")]])
        stored = [pvc(name, of="none")] if rng.random() < 0.05 else stored
        claims = [name] if stored else []
        made = pod(name, pvcs=claims, cpu=rng.choice((1, 2, 3, 4)), group=group, **rng.choice(RULES), **rights)
        made["metadata"]["labels"] = {"app": rng.choice("xy")}
        self.pods.append(name)
        self.claims += claims
        return [*stored, made]

    def arrive(self):
        rights = self.rng.choice(RIGHTS)
        if self.rng.random() < 0.15:
            name = f"g{len(self.pods)}"
            self.engine.apply(gang(name, 2, **rights), [self.some_pod(rights, name) for _ in range(2)])
        else:
            self.engine.apply([self.some_pod(rights) for _ in range(self.rng.randint(1, 3))])

    def edit(self):
        rng, engine = self.rng, self.engine
        match rng.randrange(6):
            case 0 | 1:
                engine.apply(self.some_node(rng.randrange(6)))
            case 2:
                engine.delete(node(f"n{rng.randrange(2, 6)}", "a"))
            case 3:
                engine.apply(volume_limit(f"n{rng.randrange(5)}", rng.randrange(3)))
            case 4 if self.claims:
                engine.apply(self.some_volume(rng.choice(self.claims))[0])
            case 5 if self.claims:
                engine.delete(pvc(rng.choice(self.claims)))

    def change(self):
        what, running = self.rng.random(), sorted(self.engine.bindings)
        if what < 0.5 or not running:
            self.arrive()
        elif what < 0.9:
            self.engine.finish(self.rng.choice(running))
        else:
            self.edit()

    def read(self):
        statuses = {key: each.status for key, each in self.engine.cluster.pods.items()}
        self.seen += statuses, self.engine.queue_state(), dict(self.engine.evicted)

    def go_on_with_a_copy(self):
        self.engine.save(self.file)
        copy = self.engine.fork() if self.rng.random() < 0.5 else Engine.load(self.file)
        self.engine = counted(copy, self.cycles)

    def play(self):
        for _ in range(45):
            self.engine.run_until(self.engine.now + self.rng.choice(GAPS) * SECOND, self.change)
            self.seen.append(dict(self.engine.bindings))
            what = self.rng.random()
            if what < 0.08:
                self.read()
            elif what < 0.12:
                self.go_on_with_a_copy()
        self.read()
        return self


@pytest.mark.parametrize("seed", seeds(8, 200))
def test_every_skipped_retry_would_have_failed_in_the_same_way(tmp_path, seed):
    fast = Story(seed, tmp_path).play()
    plain = Story(seed, tmp_path, accelerators=False).play()

    assert fast.seen == plain.seen
    assert len(fast.cycles) < len(plain.cycles)


def behind_zone_a(count, cycles=None):
    """Zone a is full, and so is n1 in zone b. Unlike pods have waited for an hour, with their volumes in zone a."""
    cycles = [] if cycles is None else cycles
    engine = counted(Engine(), cycles)
    engine.apply(node("n0", "a"), node("n1", "b"))
    engine.apply(pod("in-a", cpu=4, nodeName="n0"), pod("in-b", cpu=4, nodeName="n1"))
    for at in range(count):
        engine.apply(zonal_volume(f"p{at}", affinity="a"), pod(f"p{at}", pvcs=[f"p{at}"], cpu=f"{3000 + at}m"))
    engine.run_until("1h")
    cycles.clear()
    return engine


def test_room_that_the_volumes_rule_out_costs_no_cycle():
    cycles = []
    engine = behind_zone_a(20, cycles)

    engine.run_until("2h", lambda: engine.finish("pod/in-b"))
    engine.run_until("3h")

    assert cycles == []
    assert {each.rejected_by[each.key.removeprefix("pod/")] for each in engine.queue_state().parked} == {
        ("NodeResourcesFit", "VolumeBinding")
    }


@pytest.mark.parametrize("has_room_elsewhere, attempts", [(False, 0), (True, 1)])
def test_a_new_volume_wakes_a_pod_only_while_a_volume_plugin_rejects_it(has_room_elsewhere, attempts):
    def attempts_after(*arriving):
        engine = behind_zone_a(2)
        engine.run_until("61m", lambda: engine.finish("pod/in-b") if has_room_elsewhere else None)
        engine.run_until("62m", lambda: engine.apply(*arriving))
        engine.run_until("63m")
        return engine.queue_state().parked[0].attempts

    assert attempts_after(zonal_volume("other")) - attempts_after() == attempts


def rejectors_after_an_end(*objects, **options):
    """The pod p waits beside one full node, half of which then becomes free."""
    engine = Engine(on_warning=lambda _: None, **options)
    engine.apply(node("n0", "b"), pod("stays", cpu=2, nodeName="n0"), pod("ends", cpu=2, nodeName="n0"), *objects)
    engine.run_until("400s", lambda: engine.finish("pod/ends"))
    engine.run_until("1h")
    return engine.queue_state().parked[0].rejected_by["default/p"]


def test_a_claim_that_pre_filter_refuses_is_no_lack_of_room():
    assert rejectors_after_an_end(pvc("p", of="none"), pod("p", pvcs=["p"], cpu=3)) == ("VolumeBinding",)


def test_a_selector_that_is_checked_after_the_resources_rejects_only_a_node_with_room():
    profile = {"plugins": {"filter": {"enabled": [{"name": "NodeResourcesFit"}]}}}

    rejectors = rejectors_after_an_end(pod("p", cpu=1, nodeSelector={ZONE: "a"}), **config(profiles=[profile]))

    assert rejectors == ("NodeAffinity",)


def test_room_in_the_right_zone_costs_one_cycle_however_many_unlike_pods_wait():
    cycles = []
    engine = behind_zone_a(20, cycles)

    engine.run_until("2h", lambda: engine.finish("pod/in-a"))
    engine.run_until("3h")

    assert len(cycles) == 1
    assert engine.bindings["default/p0"] == "n0"


def test_stamps_grow_by_one_for_each_skipped_retry():
    """Each new volume wakes only the pods that would fit the other zone, and each end wakes all."""
    engine = behind_zone_a(20)
    for step in range(80):
        filler = pod(f"filler{step}", cpu=f"{981 + step * 7 % 20}m", nodeName="n1")
        engine.apply(filler)
        engine.finish(f"pod/filler{step - 1}" if step else "pod/in-b")
        engine.run_until(engine.now + 60 * SECOND, lambda step=step: engine.apply(zonal_volume(f"other{step}")))

    attempts = sum(each.attempts for each in engine.queue_state().parked)
    assert max(each.stamp for each in engine.core.queue.waiting.parked) <= attempts + 20


def test_a_gang_with_limited_volumes_is_not_tried_while_it_lacks_space():
    cycles = []
    engine = counted(Engine(), cycles)
    engine.apply(node("n0", "a"), node("n1", "a"), volume_limit("n0", 4), pod("old", cpu=4, nodeName="n0"))
    engine.apply(pod(f"small{at}", cpu="100m", nodeName="n1") for at in range(10))
    engine.apply(gang("g", 2), [[zonal_volume(name), pod(name, pvcs=[name], cpu=3, group="g")] for name in "pq"])
    for at in range(10):
        engine.run_until(engine.now + 60 * SECOND, lambda at=at: engine.finish(f"pod/small{at}"))
    tried_in_vain = len(cycles)

    engine.run_until(engine.now + 60 * SECOND, lambda: engine.finish("pod/old"))
    engine.run_until(engine.now + 60 * SECOND)

    assert tried_in_vain <= 3
    assert engine.bindings.keys() == {"default/p", "default/q"}


def test_two_vain_dry_runs_let_the_other_nodes_be_checked_together(monkeypatch):
    dry_runs, dry_run = [], PodPreemption._dry_run
    monkeypatch.setattr(PodPreemption, "_dry_run", lambda *arguments: dry_runs.append(1) or dry_run(*arguments))
    engine = Engine()
    for at in range(10):
        name = f"n{at}"
        engine.apply(node(name, "b" if at < 9 else "a"), pod(f"on-{name}", cpu=4, nodeName=name))

    engine.apply(zonal_volume("p", affinity="a"), pod("p", pvcs=["p"], priority=5))
    engine.run()

    assert engine.evicted == {"default/on-n9": "pod/default/p"}
    assert len(dry_runs) == 3


def sharing_jobs(seed, count=30):
    rng = Random(seed)
    return [
        {
            "submit": 40 * at,
            "duration": rng.randint(200, 900),
            "gpus": 1,
            "gpu_milli": rng.choice((300, 550, 600, 700, 1000)),
            "priority": rng.choice((0, 0, 0, seed % 2)),
        }
        for at in range(count)
    ]


@pytest.mark.parametrize("seed", seeds(2, 40))
@pytest.mark.parametrize("policy", ["fifo", "kube"])
def test_jobs_that_wait_for_a_part_of_a_gpu_start_as_without_accelerators(policy, seed):
    options = {"nodes": "2x2gpu", "policy": policy, "plugins": ["GPUSharing"], "quiet": True}

    fast = replay_trace(sharing_jobs(seed), **options)
    with OFF["columns"]():  # this switches all accelerators off
        plain = replay_trace(sharing_jobs(seed), **options)

    assert (fast.pods, fast.evictions) == (plain.pods, plain.evictions)


def test_free_parts_of_two_gpus_cost_no_retry_of_a_job_that_needs_more_of_one():
    """Each end frees a whole GPU for one job. The others would fit only in the sum of what is left."""
    jobs = [{"submit": at, "duration": 100, "gpus": 1, "gpu_milli": 510 + at} for at in range(30)]

    result = replay_trace(jobs, "1x4gpu", policy="fifo", plugins=["GPUSharing"], quiet=True)

    assert [each["bound"] for each in result.pods] == [at // 4 * 100 + at % 4 for at in range(30)]
    assert result.summary["cycles"] <= 2 * len(jobs)
