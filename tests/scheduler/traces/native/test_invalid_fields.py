"""An invalid field that the first release ignored costs an event trace only that field."""

import re
from copy import deepcopy
from itertools import combinations

import pytest

from gangsched import GangschedError, replay_trace
from gangsched.traces.native.first_release import _REPAIRS
from tests.scheduler.why.manifests import node, obj, pod, template

DURATION = {"annotations": {"gangsched.dev/duration": "1000s"}}
CLAIM = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
FAIL_JOB = {"rules": [{"action": "FailJob", "onExitCodes": {"operator": "In", "values": [3]}}]}
RULES = {
    "activeDeadlineSeconds": 100,
    "backoffLimit": 3,
    "backoffLimitPerIndex": 1,
    "maxFailedIndexes": 1,
    "podFailurePolicy": FAIL_JOB,
    "successPolicy": {"rules": [{"succeededCount": 1}]},
    "ttlSecondsAfterFinished": 5,
}
"""Each is valid beside the others."""
INVALID_IN_JOB = {
    **dict.fromkeys(("activeDeadlineSeconds", "backoffLimit", "maxFailedIndexes", "ttlSecondsAfterFinished"), -1),
    "manualSelector": True,
}
INVALID_IN_CLAIM = {
    "accessModes": ["Shared"],
    "volumeMode": "Raw",
    "selector": {"matchExpressions": [{"key": "a", "operator": "Near"}]},
}


def job_spec(**spec):
    return {"completions": 1, "completionMode": "Indexed", "template": template(meta=DURATION), **RULES, **spec}


def job(**spec):
    return obj("batch/v1", "Job", "a", spec=job_spec(**spec))


def job_without_indexes(**spec):
    rules = {name: RULES[name] for name in ("activeDeadlineSeconds", "backoffLimit", "podFailurePolicy")}
    return obj("batch/v1", "Job", "a", spec={"template": template(meta=DURATION), **rules, **spec})


def job_set(second=None, **spec):
    jobs = [job_spec(), job_spec(**second or {})]
    replicated = [{"name": f"r{at}", "template": {"spec": each}} for at, each in enumerate(jobs)]
    return obj("jobset.x-k8s.io/v1alpha2", "JobSet", "a", spec={"replicatedJobs": replicated, **spec})


def service_template():
    return template(meta={"labels": {"app": "a"}}, restartPolicy="Always")


def stateful_set(**spec):
    spec = {"selector": {"matchLabels": {"app": "a"}}, "template": service_template(), **spec}
    return obj("apps/v1", "StatefulSet", "a", spec=spec)


def leaders(**spec):
    spec = {"leaderWorkerTemplate": {"size": 2, "workerTemplate": service_template(), **spec}}
    return obj("leaderworkerset.x-k8s.io/v1", "LeaderWorkerSet", "a", spec=spec)


def volcano_group(status=None, **spec):
    group = obj("scheduling.volcano.sh/v1beta1", "PodGroup", "a", spec={"minMember": 1, **spec})
    return group | ({"status": status} if status else {})


def with_claim(**claim):
    volume = {"name": "v", "ephemeral": {"volumeClaimTemplate": {"spec": CLAIM | claim}}}
    return job(template=template(meta=DURATION, volumes=[volume]))


def without(value, field, invalid):
    """A copy of a manifest without the field wherever it has that value."""
    if isinstance(value, list):
        return [without(each, field, invalid) for each in value]
    if not isinstance(value, dict):
        return value
    return {name: without(each, field, invalid) for name, each in value.items() if (name, each) != (field, invalid)}


CASES = [
    *((job, field, value) for field, value in INVALID_IN_JOB.items()),
    *((lambda **spec: job_set(spec), field, value) for field, value in INVALID_IN_JOB.items()),
    (lambda **spec: without(job(**spec), "maxFailedIndexes", 1), "backoffLimitPerIndex", -1),
    (
        lambda **spec: job(template=template(meta=DURATION, restartPolicy="OnFailure"), **spec),
        "podFailurePolicy",
        FAIL_JOB,
    ),
    (job_without_indexes, "successPolicy", RULES["successPolicy"]),
    (job_without_indexes, "backoffLimitPerIndex", 1),
    (lambda **spec: without(job(**spec), "backoffLimitPerIndex", 1), "maxFailedIndexes", 1),
    *((with_claim, field, value) for field, value in INVALID_IN_CLAIM.items()),
    (job_set, "scheduling", {"schedulingPolicy": {"gang": {"minCount": -1}}}),
    (stateful_set, "volumeClaimTemplates", [{"metadata": {"name": "v"}, "spec": CLAIM | INVALID_IN_CLAIM}]),
    (leaders, "volumeClaimTemplates", [{"metadata": {"name": "v"}, "spec": CLAIM | INVALID_IN_CLAIM}]),
    (leaders, "subGroupPolicy", {"subGroupSize": -1}),
    (volcano_group, "minResources", {"cpu": "-1"}),
    (volcano_group, "status", {"running": "all"}),
]


def replayed(*manifests):
    """The first manifest is added, and the others update it. Then a pod waits for its node."""
    verbs = ["add", *["update"] * (len(manifests) - 1)]
    events = [{"t": at, verb: deepcopy(each)} for at, (verb, each) in enumerate(zip(verbs, manifests, strict=True))]
    events = [{"t": 0, "add": node("n")}, *events, {"t": 2, "add": pod("next", meta=DURATION)}]
    return replay_trace([{"gangsched_trace": 1}, *events], policy="kube", until="1h", quiet=True)


def ignored_in(run):
    return re.findall(r"\((\S+) is ignored\)", " ".join(run.summary.get("warnings", ())))


@pytest.mark.quick(only=["backoffLimit1"])
@pytest.mark.parametrize(("build", "field", "value"), CASES, ids=[field for _, field, _ in CASES])
def test_an_invalid_value_gives_the_decisions_of_the_trace_without_it(build, field, value):
    manifest = build(**{field: value})
    faulty, sound = replayed(manifest), replayed(without(manifest, field, value))
    assert (ignored_in(faulty), ignored_in(sound)) == ([field], [])
    assert faulty.summary["decisions_hash"] == sound.summary["decisions_hash"]
    assert faulty.pods == sound.pods


def test_each_listed_field_has_a_case():
    listed = {repair.field for repairs in _REPAIRS.values() for repair in repairs}
    assert listed - {field for _, field, _ in CASES} == {"", "kueue.x-k8s.io/queue-name"}


@pytest.mark.quick(only=["manualSelector+podFailurePolicy", "ttlSecondsAfterFinished+podFailurePolicy"])
@pytest.mark.parametrize(
    "fields", list(combinations([*sorted(INVALID_IN_JOB)[1:], "podFailurePolicy"], 2)), ids="+".join
)
def test_a_deadline_holds_beside_two_invalid_fields(fields):
    spec = {field: (RULES | INVALID_IN_JOB)[field] for field in fields}
    if "podFailurePolicy" in fields:
        spec["template"] = template(meta=DURATION, restartPolicy="OnFailure")
    run = replayed(job(**spec))
    assert set(ignored_in(run)) == set(fields)
    assert run.jobs[-1]["wait"] == replayed(job()).jobs[-1]["wait"] < 200


def test_an_update_loses_only_its_invalid_field_too():
    run = replayed(job(), job(activeDeadlineSeconds=300, ttlSecondsAfterFinished=-1))
    assert ignored_in(run) == ["ttlSecondsAfterFinished"]
    assert run.jobs[-1]["wait"] == replayed(job()).jobs[-1]["wait"] + 200


def test_a_fault_in_another_field_is_still_an_error():
    with pytest.raises(GangschedError, match=r"spec\.parallelism"):
        replayed(job(backoffLimit=-1, parallelism=-1))
