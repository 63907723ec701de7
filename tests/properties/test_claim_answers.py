"""One node answers for its kind, and cached answers outlast changes. That must decide as asking every node does.

The nodes are relabelled, deleted and added, while volumes, capacities, limits, attachments and slices come and go.
"""

from random import Random

import pytest
from attrs import evolve

from gangsched import Engine
from gangsched.engine.model.settings import SECOND
from tests.budget import seeds
from tests.claim_manifests import (
    HOST,
    RESOURCE,
    STORAGE,
    ZONE,
    claim_template,
    gang,
    gpus,
    manifest,
    node,
    nodes_with,
    pod,
    pv,
    pvc,
    storage_class,
    want,
)

HOSTS = [f"n{at}" for at in range(9)]
ZONES = "abc"
BOUND = {"status": {"phase": "Bound"}}


class Story:
    """Plays the same changes on two engines. A subclass has the ``changes``, and what each pod ``needs``."""

    def __init__(self, seed):
        self.draw = Random(seed)
        self.engine = Engine()
        self.plain = Engine(accelerators=False)
        self.count = 0
        self.present = {}
        self.do("apply", manifest("scheduling.k8s.io/v1", "PriorityClass", "high", value=9))
        for host in HOSTS[1:]:
            self.put(node(host, self.draw.choice(ZONES)))

    def do(self, verb, *arguments):
        for engine in (self.engine, self.plain):
            getattr(engine, verb)(*arguments)

    def new_name(self):
        self.count += 1
        return f"x{self.count}"

    def put(self, obj):
        self.present[obj["kind"], obj["metadata"]["name"]] = obj
        self.do("apply", obj)

    def change(self, obj):
        """Apply the object, or now and then delete the one of its name."""
        key = obj["kind"], obj["metadata"]["name"]
        if key in self.present and self.draw.random() < 0.4:
            self.do("delete", self.present.pop(key))
        else:
            self.put(obj)

    def change_node(self):
        self.change(node(self.draw.choice(HOSTS), self.draw.choice(ZONES)))

    def submit(self):
        name = self.new_name()
        priority = {"priorityClassName": "high"} if self.draw.random() < 0.15 else {}
        if self.draw.random() < 0.25:
            members = [pod(f"{name}-{at}", group=name, **priority, **self.needs()) for at in range(2)]
            self.do("apply", gang(name, 2, **priority), members)
        else:
            self.do("apply", pod(name, **priority, **self.needs()))
        # This pod shows the answer of one node that might not be chosen otherwise.
        self.do("apply", pod(f"{name}-probe", **self.needs(), nodeSelector={HOST: self.draw.choice(HOSTS)}))

    def delete_pods(self):
        pods = self.plain.cluster.pods
        waiting = [key for key, each in sorted(pods.items()) if not each.node_name]
        running = sorted(pods.keys() - waiting)
        for key in self.draw.sample(waiting, max(len(waiting) - 2, 0)) + self.draw.sample(running, len(running) // 8):
            self.do("delete", f"pod/{key}")

    def compare(self):
        self.do("run_until", self.engine.now + 2 * SECOND)
        fast, plain = ({key: (p.node_name, p.status) for key, p in e.cluster.pods.items()} for e in self.both())
        assert fast == plain
        assert self.engine.core.world.store.export_state() == self.plain.core.world.store.export_state()

    def both(self):
        return self.engine, self.plain

    def play(self, steps):
        for step in range(steps):
            for change in self.draw.sample((self.change_node, *self.changes()), 2):
                change()
            self.submit()
            self.compare()
            self.delete_pods()
            if step == steps // 2:
                self.engine = self.engine.fork()
        assert self.plain.bindings


class Volumes(Story):
    def __init__(self, seed, classes):
        super().__init__(seed)
        self.classes = classes
        self.claims = []
        self.put(manifest(STORAGE, "CSIDriver", "lvm", spec={"storageCapacity": True}))
        self.put(storage_class("local", "kubernetes.io/no-provisioner"))
        self.put(storage_class("lvm", "lvm"))
        self.change_class()
        for _ in range(5):
            self.change_volume()
            self.change_capacity()
            self.change_limit()

    def changes(self):
        return self.change_volume, self.change_capacity, self.change_limit, self.change_attachment, self.change_class

    def place(self):
        """A label of some nodes. Only with the class ``local`` is it often that of a single one."""
        by_host = self.draw.random() < (0.7 if "local" in self.classes else 0.1)
        return (HOST, self.draw.choice(HOSTS)) if by_host else (ZONE, self.draw.choice(ZONES))

    def change_volume(self):
        """Add two free volumes, and delete or resize another."""
        for _ in range(2):
            where = {"nodeAffinity": {"required": nodes_with(*self.place())}} if self.draw.random() < 0.9 else {}
            of = "local" if "local" in self.classes else "disk"
            self.do("apply", pv(self.new_name(), size=self.draw.choice((4, 6, 10)), storageClassName=of, **where))
        free = [each for each in self.plain.core.world.store.export_state()["objects"] if is_free_volume(each)]
        for each in self.draw.sample(free, min(len(free), 1)):
            self.do(*self.draw.choice((("delete", each), ("apply", evolve(each, capacity=7)))))

    def change_capacity(self):
        key, value = self.place()
        fields = {"capacity": self.draw.choice((4, 6, 20)), "nodeTopology": {"matchLabels": {key: value}}}
        self.change(manifest(STORAGE, "CSIStorageCapacity", value, storageClassName="lvm", **fields))

    def change_limit(self):
        host = self.draw.choice(HOSTS)
        driver = {"name": "disk", "nodeID": host, "allocatable": {"count": self.draw.randrange(4)}}
        self.change(manifest(STORAGE, "CSINode", host, spec={"drivers": [driver]}))

    def change_attachment(self):
        host = self.draw.choice(HOSTS)
        spec = {"attacher": "disk", "nodeName": host, "source": {"persistentVolumeName": self.bound_claim()}}
        self.change(manifest(STORAGE, "VolumeAttachment", host, spec=spec))

    def change_class(self):
        zones = [{"matchLabelExpressions": [{"key": ZONE, "values": self.draw.sample(ZONES, 2)}]}]
        self.put(storage_class("disk", allowedTopologies=self.draw.choice((zones, []))))

    def bound_claim(self):
        """The volume names its zone by a node affinity or by a label."""
        name, zone = self.new_name(), self.draw.choice(ZONES)
        by_affinity = {"nodeAffinity": {"required": nodes_with(ZONE, zone)}}
        where = self.draw.choice((by_affinity, {"meta": {"labels": {ZONE: zone}}}))
        source = {"csi": {"driver": "disk", "volumeHandle": name}, "claimRef": {"namespace": "default", "name": name}}
        completed = {"annotations": {"pv.kubernetes.io/bind-completed": "yes"}}
        self.do("apply", pv(name, **source, **where) | BOUND, pvc(name, meta=completed, volumeName=name) | BOUND)
        return name

    def waiting_claim(self):
        name, of = self.new_name(), self.draw.choice(self.classes)
        mode = self.draw.choice(("ReadWriteOnce", "ReadWriteOnce", "ReadWriteOncePod"))
        selected = {"annotations": {"volume.kubernetes.io/selected-node": self.draw.choice(HOSTS)}}
        self.do("apply", pvc(name, of, mode=mode, meta=selected if self.draw.random() < 0.1 else None))
        if self.draw.random() < 0.1:
            where = {"required": nodes_with(*self.place())}
            reference = {"namespace": "default", "name": name}
            self.do("apply", pv(name, storageClassName=of, accessModes=[mode], nodeAffinity=where, claimRef=reference))
        return name

    def used_claim(self):
        return self.draw.choice(self.claims[-4:]) if self.claims else self.waiting_claim()

    def needs(self):
        sources = (self.bound_claim, self.waiting_claim, self.waiting_claim, self.waiting_claim, self.used_claim)
        names = sorted({self.draw.choice(sources)() for _ in range(self.draw.choice((1, 1, 2)))})
        self.claims += names
        return {"pvcs": names}


def is_free_volume(obj):
    return getattr(obj, "claim", None) == ""


class Devices(Story):
    def __init__(self, seed):
        super().__init__(seed)
        self.put(manifest(RESOURCE, "DeviceClass", "gpu"))
        self.do("apply", claim_template("one"), claim_template("either", [want(3), want(2)]))
        for _ in range(8):
            self.change_slice()

    def changes(self):
        return self.change_slice, self.change_slice, self.change_shared_pool, self.change_network_slice

    def change_slice(self):
        host = self.draw.choice(HOSTS)
        self.change(gpus(host, *[0] * self.draw.randint(1, 4)))

    def change_shared_pool(self):
        """Two nodes publish one pool, which is complete only while both have its newest generation."""
        host = self.draw.choice(HOSTS[1:3])
        pool = {"name": "shared", "generation": self.draw.choice((1, 1, 1, 2)), "resourceSliceCount": 2}
        devices = [{"name": f"{host}-{at}"} for at in range(4)]
        self.change(gpus(host, *devices, name=f"shared-{host}", pool=pool))

    def change_network_slice(self):
        if self.draw.random() < 0.3:
            self.change(gpus(None, 0, 0, name="net", nodeSelector=nodes_with(ZONE, self.draw.choice(ZONES))))

    def needs(self):
        return {"template": self.draw.choice(("one", "either"))}


CLASSES = (["local"], ["disk"], ["lvm"], ["local", "disk", "lvm"])


@pytest.mark.quick(seeds=range(3))
@pytest.mark.parametrize("seed", seeds(4, 60))
def test_volumes_decide_as_without_accelerators(seed):
    Volumes(seed, CLASSES[seed % len(CLASSES)]).play(20)


@pytest.mark.parametrize("seed", seeds(2, 30))
def test_devices_decide_as_without_accelerators(seed):
    Devices(seed).play(20)
