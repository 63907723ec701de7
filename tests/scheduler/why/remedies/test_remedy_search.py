"""The order of the remedies, the pairs that the search builds, and the costs that it adds to their texts."""

import pytest

from gangsched.why.model import Change, Remedy
from gangsched.why.search import after_preemption
from tests.scheduler.why.manifests import conf, dumped, job, loaded, node, obj, owned_by, pod, template
from tests.scheduler.why.readings import volcano_group, volcano_pods
from tests.scheduler.why.situations import CLASSES, OF_TRAIN, plain, running_on, waiting

GATED = {"schedulingGates": [{"name": "hold"}]}
TAINT = [{"key": "team", "effect": "NoSchedule"}]


def steps(answer):
    return [[step.kind for step in remedy.parts] for remedy in answer.remedies]


def test_a_pair_with_a_higher_priority_comes_last_for_a_job_that_was_preempted():
    higher, nodes = Remedy("raise-priority", "", Change()), Remedy("add-nodes", "", Change())
    pair = Remedy("pair", "", Change(), steps=(nodes, higher))
    assert after_preemption([pair, nodes]) == (nodes, pair)


def test_one_of_the_four_places_is_kept_for_new_nodes_and_the_owner_comes_first():
    nodes = node("a", unschedulable=True), node("b", taints=TAINT), node("c"), pod("old", nodeName="c")
    answer = loaded(*CLASSES, *nodes, job("j", 1)).why("j")
    assert [(each.who, each.kind) for each in answer.remedies] == [
        ("owner", "add-toleration"),
        ("owner", "raise-priority"),
        ("administrator", "uncordon"),
        ("administrator", "add-nodes"),
    ]


@pytest.mark.parametrize(("rivals", "is_offered"), [(2, False), (3, True)])
def test_a_priority_is_offered_with_fewer_nodes_if_others_would_take_three_quarters_of_them(rivals, is_offered):
    """The running pod outranks every class, so a priority alone does not help."""
    ahead = (pod(f"a{at}") for at in range(rivals))
    engine = loaded(*CLASSES, node("n"), pod("old", nodeName="n", priority=10**9), *ahead, job("j", 1))
    assert (["add-nodes", "raise-priority"] in steps(engine.why("j"))) == is_offered


def test_a_remedy_has_up_to_four_changes():
    group = volcano_group("g", 1, queue="missing"), *volcano_pods("g", 8, **GATED, nodeSelector={"pool": "x"})
    held = pod("old", nodeName="n", restartPolicy="Always")
    answer = loaded(node("n"), held, *group, config=conf()).why("g")
    assert steps(answer) == [["remove-gates", "remove-selector", "create-queue", "add-nodes"]]


def test_without_a_remedy_the_cause_after_the_first_change_is_named():
    own = pod("p", nodeSelector={"kubernetes.io/os": "windows"}, schedulerName="typo", **GATED)
    assert loaded(node("n"), own).why("p").details[-1] == (
        "If you set schedulerName to default-scheduler, the next cause is gated: scheduling gates hold it: hold."
    )


def of_cron_job(**spec):
    child = dumped(plain("train", each=template(**spec)), active=1)
    child["metadata"] |= owned_by("batch/v1", "CronJob", "nightly")
    return child, waiting(meta=OF_TRAIN, **spec)


TOLERATE = "add a toleration for taint team:NoSchedule"


@pytest.mark.parametrize(
    ("own", "text"),
    [
        ([plain("train")], TOLERATE),
        (
            [dumped(plain("train"), active=1), waiting(meta=OF_TRAIN)],
            f"{TOLERATE} (delete the job and submit it again)",
        ),
        (of_cron_job(), f"{TOLERATE} (delete the job and submit it again); edit the CronJob too, for its next Jobs"),
    ],
)
def test_only_an_edit_of_a_clusters_job_says_what_it_takes_there(own, text):
    others = node("n", taints=TAINT), node("m"), running_on("old", on="m")
    first, *rest = loaded(*others, *own).why("job/train").remedies
    assert (first.text, any("CronJob" in each.text for each in rest)) == (text, False)


def test_a_remedy_names_the_job_whose_room_it_takes():
    rivals = pod("first"), job("j", 1)
    (remedy,) = (
        each for each in loaded(*CLASSES, node("n"), *rivals).why("j").remedies if each.kind == "raise-priority"
    )
    assert remedy.text == "raise its priority to 1 with priorityClassName low; it takes the place of pod/default/first"


def test_one_victim_with_a_disruption_budget_is_enough_to_name_it():
    budget = obj("policy/v1", "PodDisruptionBudget", "b", spec={"selector": {"matchLabels": {"app": "a"}}})
    victims = pod("a", 4, meta={"labels": {"app": "a"}}, nodeName="n"), pod("b", 4, nodeName="n")
    engine = loaded(*CLASSES, node("n"), budget | {"status": {"disruptionsAllowed": 0}}, *victims, job("j", 1))
    assert (
        engine.why("j")
        .remedies[0]
        .text.endswith(
            "; this evicts 2 pods: default/a, default/b (covered by a PodDisruptionBudget, which preemption may break)"
        )
    )


def test_a_remedy_under_volcano_names_the_job_that_another_order_of_nodes_would_evict():
    old = (pod(name, nodeName=name, schedulerName="volcano") | {"status": {"phase": "Running"}} for name in "mn")
    own = volcano_group("g", 1), *volcano_pods("g", 8)
    config = {
        "actions": "allocate, preempt",
        "tiers": [
            {"plugins": [{"name": "priority"}, {"name": "gang", "enablePreemptable": False}, {"name": "predicates"}]}
        ],
    }
    engine = loaded(*CLASSES, node("m"), node("n"), *old, *own, config=config)
    assert (
        engine.why("g")
        .remedies[0]
        .text.endswith(
            "; this evicts 1 pod: default/m"
            " (Volcano's order of nodes is not certain, and in another order it evicts pod/default/n)"
        )
    )
