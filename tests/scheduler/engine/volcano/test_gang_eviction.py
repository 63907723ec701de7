"""gangpreempt and gangreclaim. The answers are model-labelled from Volcano's source."""

import pytest

from gangsched import Engine
from tests.scheduler.engine.volcano.cluster import conf
from tests.scheduler.engine.volcano.racks import (
    RACK,
    TIERS,
    after,
    manifest,
    pairs,
    queue,
    racks,
    racks_of,
    vcjob,
    warned,
)


def urgent(size, topology=None, **spec):
    return vcjob(size, topology, priorityClassName="high", **spec)


@pytest.mark.parametrize(
    ("low", "high", "victims", "warning"),
    [
        ({}, urgent(1), "0123", "3 of 4 victims ran on nodes that the job does not use"),
        ({"minAvailable": 2}, urgent(1), "01", "1 of 2 victims"),
        ({"partitions": pairs(2, 1)}, urgent(1), "01", "1 of 2 victims"),
        ({}, urgent(2, RACK), "01", "leaves 2 of its pods running"),
        ({}, urgent(5, minAvailable=1), "", "only if all 5 pending pods would then fit"),
        ({}, urgent(3, RACK), "", ""),
        ({}, vcjob(1), "", ""),
    ],
)
def test_gangpreempt_takes_bundles(low, high, victims, warning):
    engine = after([*racks(a=2, b=2), vcjob(4, name="low", **low)], [high], actions="gangpreempt")
    assert "".join(key[-1] for key in sorted(engine.evicted)) == victims
    assert bool(racks_of(engine)) == bool(victims)
    assert warning in warned(engine)


def test_whole_bundles_can_be_switched_off():
    config = conf("allocate, gangpreempt", *TIERS)
    config["configurations"] = [{"name": "gangpreempt", "arguments": {"allowWholeBundle": False}}]
    assert not after([*racks(a=2), vcjob(2, name="low")], [urgent(1)], config=config).evicted


def test_a_rack_beyond_max_domains_is_reached():
    full = [*racks(**dict.fromkeys("ikabcdefgh", 1)), urgent(9, name="first"), vcjob(1, name="low")]
    assert racks_of(after(full, [urgent(1, RACK)], actions="gangpreempt")) == "k"


def test_preempt_passes_over_a_job_with_a_topology():
    engine = after([*racks(a=2), vcjob(2, name="low", minAvailable=1)], [urgent(1, RACK)], actions="preempt")
    assert not engine.evicted
    assert "add the action gangpreempt" in warned(engine)


@pytest.mark.parametrize(
    ("tiers", "victims"), [(("gang capacity",), 0), (("gang", "capacity"), 4), (("gang proportion",), 4)]
)
def test_only_capacity_in_the_first_tier_protects_a_partly_borrowed_gang(tiers, victims):
    first = [*racks(a=4), *(queue(name, deserved={"cpu": 2}) for name in "pq"), vcjob(4, name="low", queue="p")]
    engine = after(first, [vcjob(2, queue="q")], actions="gangreclaim", tiers=tiers)
    assert len(engine.evicted) == victims
    assert ("below its deserved share" in warned(engine)) == bool(victims)


@pytest.mark.parametrize(
    ("action", "allowed", "victims"), [("preempt", 0, 0), ("preempt", 1, 2), ("gangpreempt", 0, 2)]
)
def test_a_broken_budget_draws_a_warning(action, allowed, victims):
    spec = {"minAvailable": 3 - allowed, "selector": {"matchLabels": {"volcano.sh/job-name": "low"}}}
    budget = manifest("policy/v1", "PodDisruptionBudget", "b", spec=spec, status={"disruptionsAllowed": allowed})
    first = [*racks(a=3), budget, vcjob(3, name="low", minAvailable=1)]
    engine = after(first, [urgent(2)], actions=action, tiers=("priority gang pdb",))
    assert len(engine.evicted) == victims
    assert ("disruption budget default/b" in warned(engine)) == bool(victims)


@pytest.mark.parametrize("guard", ["pdb", ""])
def test_an_eviction_uses_up_a_budget_until_a_replacement_runs(guard, tmp_path):
    spec = {"minAvailable": 2, "selector": {"matchLabels": {"volcano.sh/job-name": "low"}}}
    budget = manifest("policy/v1", "PodDisruptionBudget", "b", spec=spec, status={"disruptionsAllowed": 1})
    first = [*racks(a=3), budget, vcjob(3, name="low", minAvailable=1)]
    after(first, [urgent(1)], actions="preempt", tiers=(f"priority gang {guard}",)).save(tmp_path / "saved")
    engine = Engine.load(tmp_path / "saved").fork()
    engine.apply(urgent(1, name="k"))
    engine.run()
    assert (racks_of(engine, "low"), "budget default/b" in warned(engine)) == (("aa", False) if guard else ("a", True))
    engine.delete(urgent(1), urgent(1, name="k"))
    for each in (vcjob(5, name="low", minAvailable=1), urgent(1, name="last")):
        engine.apply(each)
        engine.run()
    assert (racks_of(engine, "low"), racks_of(engine, "last")) == ("aa", "a")


@pytest.mark.parametrize(("action", "victims"), [("reclaim", 4), ("gangreclaim", 2)])
def test_reclaim_evicts_across_racks_in_vain(action, victims):
    queues = queue("p", deserved={"cpu": 1}), queue("q", deserved={"cpu": 3})
    first = [*racks(a=1, b=1, c=2), *queues, vcjob(4, name="low", queue="p", minAvailable=1)]
    engine = after(first, [vcjob(2, RACK, queue="q")], actions=action, tiers=("gang capacity", TIERS[1]))
    # The first two victims of reclaim leave different racks, and come back there.
    assert (len(engine.evicted), racks_of(engine)) == (victims, "cc")
    assert ("reclaim ignores its hard networkTopology" in warned(engine)) == (action == "reclaim")


def test_gangpreempt_ignores_the_preemption_policy():
    never = manifest("scheduling.k8s.io/v1", "PriorityClass", "polite", value=9, preemptionPolicy="Never")
    first = [*racks(a=1), never, vcjob(1, name="low")]
    engine = after(first, [vcjob(1, priorityClassName="polite")], actions="gangpreempt")
    assert (racks_of(engine), "preemptionPolicy is Never" in warned(engine)) == ("a", True)


def test_preempt_takes_half_a_partition():
    engine = after([*racks(a=4), vcjob(4, name="low", partitions=pairs(2, 1))], [urgent(1)], actions="preempt")
    assert "preempt breaks subgroup w-0 of default/low and leaves 1 of its pods running" in warned(engine)


@pytest.mark.parametrize(
    ("tiers", "switch", "selector", "fix"),
    [
        (("priority gang", "pdb"), True, "low", "put priority, gang, pdb into one tier"),
        (("priority gang pdb",), False, "low", "remove its enablePreemptable"),
        (("priority gang pdb",), True, "", "select the pods by a label"),
    ],
)
def test_the_warning_of_a_broken_budget_says_why_pdb_did_not_help(tiers, switch, selector, fix):
    spec = {"selector": {"matchLabels": {"volcano.sh/job-name": selector}} if selector else {}}
    budget = manifest("policy/v1", "PodDisruptionBudget", "b", spec=spec, status={"disruptionsAllowed": 0})
    config = conf("allocate, preempt", *tiers)
    config["tiers"][-1]["plugins"][-1]["enablePreemptable"] = switch
    first = [*racks(a=2), budget, vcjob(2, name="low", minAvailable=1)]
    assert fix in warned(after(first, [vcjob(1, priorityClassName="high")], config=config))
