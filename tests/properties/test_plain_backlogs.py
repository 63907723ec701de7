"""Equal waiting pods share a failure, under kube and in a session. That must decide as trying each of them does.

The pods have shared claims, claims of their own, spreads and affinity, and Services select them. Some of those rules
tell two pods of one spec apart, by their labels, their namespace or the state of their claims.
"""

from random import Random

import pytest
from attrs import evolve

from gangsched import Engine
from gangsched.engine.accel.retries.pod_batch import PodBatch
from gangsched.engine.accel.sessions.fast_search import FastSearch
from gangsched.engine.model.settings import SECOND
from gangsched_framework.claims.devices import ResourceClaim
from gangsched_framework.claims.of_pod import resource_claims, volume_claims
from tests.budget import seeds
from tests.claim_manifests import (
    HOST,
    RESOURCE,
    ZONE,
    claim,
    claim_template,
    gpus,
    manifest,
    mounts,
    node,
    pvc,
    shared_volume,
    storage_class,
    stored,
    want,
)
from tests.properties.test_volcano_sessions import configuration
from tests.scheduler.host.running import app
from tests.scheduler.why.manifests import job, pod, priority_class, template, with_meta

APPS = ("x", "y")
INDEX = "batch.kubernetes.io/job-completion-index"
SCRATCH = pvc("", of="disk")["spec"]


def spread(when, key=ZONE):
    selector = {"matchLabels": {"app": "x"}}
    constraint = {"maxSkew": 1, "topologyKey": key, "whenUnsatisfiable": when, "labelSelector": selector}
    return {"topologySpreadConstraints": [constraint]}


def affinity(kind, key, **selector):
    term = {"labelSelector": selector, "topologyKey": key}
    return {"affinity": {kind: {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}}


TRAITS = {
    "bare": {},
    "shared claim": mounts("data"),
    "soft spread": spread("ScheduleAnyway"),
    "hard spread": spread("DoNotSchedule"),
    "anti-affinity": affinity("podAntiAffinity", HOST, matchLabels={"app": "x"}),
    "affinity": affinity("podAffinity", ZONE, matchLabels={"app": "x"}),
    "shared device": {"resourceClaims": [{"name": "gpu", "resourceClaimName": "shared"}]},
    "own device": {"resourceClaims": [{"name": "gpu", "resourceClaimTemplateName": "own"}]},
    "own volume": {"volumes": [{"name": "scratch", "ephemeral": {"volumeClaimTemplate": {"spec": SCRATCH}}}]},
}


def session_configuration(draw, *, with_quotas):
    """With quotas, the queue of a full cluster refuses most pods before a node is asked."""
    config = configuration(draw)
    if not with_quotas:
        last_tier = config["tiers"][-1]
        last_tier["plugins"] = [each for each in last_tier["plugins"] if each["name"] not in ("proportion", "capacity")]
    return config


class Story:
    def __init__(self, policy, seed):
        self.draw = Random(seed)
        self.seed = seed
        self.scheduler = "volcano" if policy == "volcano" else "default-scheduler"
        config = session_configuration(self.draw, with_quotas=seed % 3 == 0) if policy == "volcano" else None
        self.engine = Engine(config, idle=True)
        self.plain = Engine(config, accelerators=False)
        self.jobs = 0
        self.present = set()
        self.do("apply", storage_class("disk"), priority_class("high", 9), manifest(RESOURCE, "DeviceClass", "gpu"))
        self.do("apply", claim("shared"), claim("too-many", want(9)), claim_template("own"))
        for name in ("n1", "n2", "n3"):
            self.add_node(name)
        other_volume, _ = shared_volume(namespace="other")
        self.do("apply", shared_volume(), other_volume)
        self.toggle_shared_claim()

    def do(self, verb, *arguments):
        for engine in (self.engine, self.plain):
            getattr(engine, verb)(*arguments)

    def some_pod(self, wanted):
        """Return a list of at most one pod."""
        pods = [each for _, each in sorted(self.plain.core.world.pods.items()) if wanted(each) and not each.deleting]
        return self.draw.sample(pods, min(len(pods), 1))

    def toggle(self, obj):
        """Apply the object, or delete it if the last such call has applied it."""
        key = obj["kind"], obj["metadata"].get("namespace"), obj["metadata"]["name"]
        self.do("delete" if key in self.present else "apply", obj)
        self.present ^= {key}

    # --- changes

    def add_node(self, name="n4"):
        self.do("apply", node(name, self.draw.choice("ab")), gpus(name, 0, 0, 0, 0))

    def submit(self, trait=None, cpu=None):
        self.jobs += 1
        name = f"j{self.jobs}"
        size = self.draw.randint(12, 14)
        fields = TRAITS[trait or self.draw.choice(list(TRAITS))] | {"schedulerName": self.scheduler}
        if self.draw.random() < 0.2:
            fields["priorityClassName"] = "high"
        each = template(0, cpu or self.draw.choice((1, 3)), {"labels": {"app": self.draw.choice(APPS)}}, **fields)
        mode = "Indexed" if (self.seed + self.jobs) % 2 else "NonIndexed"  # an index gives each pod its own labels
        made = job(name, size, each, scheduling=None, completionMode=mode, backoffLimit=99)
        self.do("apply", made)
        if "volumes" in fields:  # the same names mean other claims there
            self.do("apply", with_meta(made, namespace="other"))

    def submit_stateful_set(self):
        """The claim of one replica exists already, and waits for a volume that never comes."""
        self.jobs += 1
        name = f"j{self.jobs}"
        each = template(0, 1, schedulerName=self.scheduler)
        claims = [{"metadata": {"name": "data"}, "spec": SCRATCH}]
        self.do("apply", pvc(f"data-{name}-{self.draw.randrange(4)}", of=""))
        spec = {"replicas": 12, "podManagementPolicy": "Parallel", "volumeClaimTemplates": claims}
        self.do("apply", app("StatefulSet", name, each, **spec))

    def end(self):
        for each in self.some_pod(lambda each: each.node_name and each.workload):
            self.do(self.draw.choice(("finish", "evict")), f"pod/{each.key}")

    def relabel(self):
        for each in self.some_pod(lambda each: each.labels.get("app") in APPS):
            self.do("apply", evolve(each, labels={**each.labels, "app": self.draw.choice(APPS)}))

    def toggle_service(self):
        name = self.draw.choice(APPS)
        self.toggle(manifest("v1", "Service", name, spec={"selector": {"app": name}}))

    def toggle_bystander(self):
        """A running pod keeps some indexes of each Job out of its zone."""
        low_indexes = [{"key": INDEX, "operator": "In", "values": ["0", "3", "4"]}]
        rule = affinity("podAntiAffinity", self.draw.choice((HOST, ZONE)), matchExpressions=low_indexes)
        self.toggle(pod("bystander", 0, 0, nodeName="n1", priorityClassName="high", **rule))

    def toggle_shared_claim(self):
        _, bound = shared_volume(namespace="other")
        self.toggle(bound)

    def spoil_own_claims(self):
        """The volumes of some waiting pods never come, and their claims ask for more devices than a node has."""
        too_many = stored(self.plain, ResourceClaim, "default/too-many").spec
        for _, each in sorted(self.plain.core.world.pods.items()):
            if each.node_name or self.draw.random() > 0.3:
                continue
            if each.spec.claim_templates:
                [key] = volume_claims(each)
                namespace, name = key.split("/")
                self.do("apply", pvc(name, of="", meta={"namespace": namespace}))
            if each.spec.resource_claim_templates:
                [key] = resource_claims(each)
                self.do("apply", evolve(stored(self.plain, ResourceClaim, key), spec=too_many))

    # --- comparing

    def compare(self, *, with_statuses):
        """Reading the statuses takes the batches apart, so some steps compare only the bindings."""
        self.do("run_until", self.engine.now + self.draw.choice((2, 11, 40)) * SECOND)
        assert list(self.engine.bindings.items()) == list(self.plain.bindings.items())
        if with_statuses:
            assert statuses(self.engine) == statuses(self.plain)
            assert self.engine.queue_state() == self.plain.queue_state()

    def play(self):
        changes = [self.relabel, self.toggle_service, self.toggle_bystander, self.add_node, self.submit]
        changes += [self.toggle_shared_claim, self.toggle_shared_claim, self.spoil_own_claims]
        self.draw.shuffle(changes)
        if self.seed % 2 == 0:
            self.toggle_bystander()
        if self.seed % 5 == 0:
            self.submit_stateful_set()
        self.submit(list(TRAITS)[self.seed % len(TRAITS)], cpu=3)  # each node keeps a CPU free
        self.submit()
        self.compare(with_statuses=False)  # pods begin to wait in batches once time has passed
        self.end()
        for change in (self.spoil_own_claims, *changes):
            self.compare(with_statuses=self.draw.random() < 0.5)
            change()
            self.end()
        self.compare(with_statuses=True)


def statuses(engine):
    return {key: each.status for key, each in engine.cluster.pods.items()}


@pytest.mark.quick(only=["7"])
@pytest.mark.parametrize("seed", seeds(len(TRAITS), 27))
def test_kube_decides_as_without_accelerators(seed):
    Story("kube", seed).play()


@pytest.mark.quick(only=["0", "7"])
@pytest.mark.parametrize("seed", seeds(len(TRAITS), 27))
def test_a_session_decides_as_without_accelerators(seed):
    Story("volcano", seed).play()


def test_the_stories_pass_over_pods_with_a_shared_claim(monkeypatch):
    in_batches = set()
    passed_over = set()
    fail = PodBatch.fail
    fail_alike = FastSearch.fail_alike

    def note_batch(batch, *arguments):
        if len(batch) > 1:
            in_batches.update(batch.first.pod.spec.claims)
        fail(batch, *arguments)

    def note_line(search, task, others):
        count = fail_alike(search, task, others)
        if count:
            passed_over.update(task.pod.spec.claims)
        return count

    monkeypatch.setattr(PodBatch, "fail", note_batch)
    monkeypatch.setattr(FastSearch, "fail_alike", note_line)
    for policy in ("kube", "volcano"):
        Story(policy, list(TRAITS).index("shared claim")).play()

    assert in_batches == passed_over == {"data"}
