"""The advice on the annotations that keep an autoscaler from evicting a pod."""

import pytest

from gangsched.why.evidence.protections import how_to_protect, vain_protection
from tests.scheduler.why.manifests import pod, template, vcjob

KEY, OLD = "karpenter.sh/do-not-disrupt", "karpenter.sh/do-not-evict"
RIGHT = f'{KEY}: "true"'
ADVICE = f"Karpenter keeps an underused node if a pod on it has the annotation {RIGHT}."
RACE = "Karpenter may have chosen the node before the pod arrived."
PROTECTED, OUTDATED, LABELLED = (
    {"annotations": {KEY: "true"}},
    {"annotations": {OLD: "true"}},
    {"labels": {KEY: "true"}},
)


def with_tasks(*metas):
    manifest = vcjob("j")
    manifest["spec"]["tasks"] = [{"name": f"t{n}", "template": template(meta=meta)} for n, meta in enumerate(metas)]
    return manifest


@pytest.mark.parametrize(
    ("manifest", "advice"),
    [
        (None, ADVICE),
        (with_tasks({}), ADVICE),
        (with_tasks(PROTECTED, {}), f"{ADVICE} A pod template of the job has that, but this pod may not."),
        (
            with_tasks({}, LABELLED),
            "Its pods have the protection from eviction as a label, which Karpenter does not read:"
            f" {RIGHT} belongs in the annotations of each pod template.",
        ),
        (
            with_tasks({"annotations": {KEY: "True"}}),
            f'Karpenter does not honour the spelling "True": {RIGHT} belongs in the annotations of the pod template.',
        ),
        (
            pod("p", meta=LABELLED),
            "Its pods have the protection from eviction as a label, which Karpenter does not read:"
            f" {RIGHT} belongs in the annotations of the pod template.",
        ),
    ],
)
def test_the_advice_says_what_is_wrong_with_the_protection_that_a_job_has(manifest, advice):
    assert how_to_protect(manifest, "Karpenter") == advice


@pytest.mark.parametrize(
    ("manifest", "own", "text"),
    [
        (None, None, ""),
        (with_tasks(PROTECTED, {}), None, ""),
        (with_tasks(OUTDATED, {}), None, ""),
        (with_tasks(PROTECTED), {}, ""),
        (
            with_tasks(PROTECTED),
            None,
            f"Its pod template has {RIGHT} already. {RACE} Or the pod was older than that annotation.",
        ),
        (None, PROTECTED["annotations"], f"The pod had {RIGHT} already. {RACE}"),
        (
            None,
            OUTDATED["annotations"],
            f"""The pod had {OLD}: "true", but today's Karpenter honours only {RIGHT}. An older {RACE}""",
        ),
    ],
)
def test_a_protection_was_in_vain_only_if_the_pod_or_every_template_had_it(manifest, own, text):
    assert vain_protection(manifest, own, "Karpenter") == text


def test_the_old_annotation_of_karpenter_is_not_held_against_cluster_autoscaler():
    assert vain_protection(None, OUTDATED["annotations"], "cluster-autoscaler") == ""
