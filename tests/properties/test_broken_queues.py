"""The check of the guides fails for every edit of a queue file under which an ``Engine`` never starts some job."""

from copy import deepcopy
from functools import reduce
from itertools import cycle
from operator import getitem
from pathlib import Path

import pytest
import yaml

from gangsched import Engine, GangschedError
from tests import queue_histories as histories
from tests.kueue_manifests import GPU
from tests.scheduler.cli.command import gangsched

CAPACITY = {
    "actions": "enqueue, allocate",
    "tiers": [{"plugins": [{"name": "gang"}, {"name": "predicates"}, {"name": "capacity", "enableHierarchy": True}]}],
}
GOOD = {"kueue": histories.kueues_queues(), "volcano": histories.volcanos_queues()}
SETUPS = {
    "kueue": ("kueue", "kueue", ["workloads", "jobs", "dump", "recording"]),
    "proportion": ("volcano", "volcano", ["jobs", "dump", "recording"]),
    "capacity": ("volcano", "capacity.yaml", ["jobs", "dump", "recording"]),
}
"""The scheduler, its policy in the check, and the forms of its history."""
OTHER_WORDS = {"None": ["Hold", "HoldAndDrain"], "Open": ["Closed"]}


def paths_in(part, path=()):
    for step, inner in part.items() if isinstance(part, dict) else enumerate(part) if isinstance(part, list) else ():
        yield (*path, step)
        yield from paths_in(inner, (*path, step))


def edits_of(good):
    """The place and the name of each edit, and its file. It drops or misspells an object, a field or a value."""
    for *above, last in paths_in(good):
        value = reduce(getitem, (*above, last), good)
        values = [f"{value}x", *OTHER_WORDS.get(value, ())] if isinstance(value, str) else []
        values += [0, value * 4] if isinstance(value, int) else []
        changes = {"dropped": None} | {f"is {each}": (last, each) for each in values}
        if isinstance(last, str):
            changes["misspelt"] = f"{last}x", value
        for name, change in changes.items():
            edited = deepcopy(good)
            holder = reduce(getitem, above, edited)
            if change is None or change[0] != last:
                del holder[last]
            if change is not None:
                holder[change[0]] = change[1]
            index, *steps = *above, last
            yield (index, f"{'.'.join(map(str, [good[index]['kind'], *steps]))} {name}"), edited
    for kind in dict.fromkeys(each["kind"] for each in good):
        yield (None, f"no {kind}"), [each for each in good if each["kind"] != kind]
        yield (None, f"only {kind}"), [each for each in good if each["kind"] == kind]
    yield (None, "emptied"), []


def outcome_in_an_engine(setup, queues):
    scheduler = SETUPS[setup][0]
    engine = Engine(CAPACITY if setup == "capacity" else None, finish_by_duration=True, on_warning=lambda _: None)
    jobs = histories.VOLCANO_JOBS if scheduler == "volcano" else histories.JOBS
    started = set()
    engine.on_report.append(lambda _: started.update(engine.bindings))
    try:
        engine.apply(*histories.NODES, *histories.NAMESPACES, *queues)
    except GangschedError:
        return "refused"
    engine.apply([histories.submitted(job, scheduler) for job in jobs])
    engine.run_until(10 * histories.RUN * 10**9)
    return "runs" if len(started) == len(jobs) else "stuck"


def by_outcome(setup, edits):
    found = {"runs": [], "stuck": [], "refused": []}
    for name, queues in edits:
        found[outcome_in_an_engine(setup, queues)].append((name, queues))
    return found


@pytest.fixture
def check(tmp_path, monkeypatch):
    """Runs the guides' comparison of main.yaml with these queues."""
    monkeypatch.chdir(tmp_path)

    def run(setup, form, queues):
        scheduler, policy, _ = SETUPS[setup]
        if not Path(f"{form}.json").exists():
            Path(f"{form}.json").write_text(histories.history(scheduler, form))
            Path("main.yaml").write_text(yaml.safe_dump_all(GOOD[scheduler]))
            Path("capacity.yaml").write_text(yaml.safe_dump(CAPACITY))
        Path("pr.yaml").write_text(yaml.safe_dump_all(queues))
        reading = ["--format", "workloads"] if (scheduler, form) == ("kueue", "dump") else []
        runs = ["--policy", f"{policy}+queues=main.yaml", "--policy", f"{policy}+queues=pr.yaml"]
        goal = ["--by", "queue", "--require", "queued_p90<=2h"]
        return gangsched("compare", f"{form}.json", *reading, *runs, *goal, "-j", "1")

    return run


def wrong_passes(check, setup, pairs):
    """The edits that pass, or that fail the goal without a warning that names the cause."""
    results = ((form, name, check(setup, form, queues)) for form, (name, queues) in pairs)
    return [
        (form, name, result.exit_code)
        for form, name, result in results
        if result.exit_code != 2 and (result.exit_code != 1 or not names_the_cause(result.output))
    ]


def names_the_cause(output):
    return "can never start" in output or ("the queues are invalid" in output and "pr.yaml" in output)


@pytest.mark.quick(without=["kueue", "capacity"])
@pytest.mark.parametrize("setup", SETUPS)
def test_no_fatal_edit_passes(check, setup):
    """To stay quick, this makes each edit to one object of its kind, and the forms of the history take turns."""
    scheduler, _, forms = SETUPS[setup]
    assert outcome_in_an_engine(setup, GOOD[scheduler]) == "runs"
    distinct = {name: queues for (_, name), queues in edits_of(GOOD[scheduler])}
    edits = by_outcome(setup, distinct.items())
    assert len(edits["stuck"]) > 5
    fatal = [*edits["stuck"], *edits["refused"][::10]]  # the same reader refuses them in the check
    assert wrong_passes(check, setup, zip(cycle(forms), fatal)) == []


@pytest.mark.slow
@pytest.mark.not_in_ci
@pytest.mark.parametrize(("setup", "form"), [(setup, form) for setup in SETUPS for form in SETUPS[setup][2]])
def test_no_fatal_edit_passes_on_any_form_of_history(check, setup, form):
    edits = by_outcome(setup, edits_of(GOOD[SETUPS[setup][0]]))
    assert wrong_passes(check, setup, ((form, edit) for edit in (*edits["stuck"], *edits["refused"]))) == []


def harmless_edits(scheduler):
    good = GOOD[scheduler]
    labelled = [each | {"metadata": each["metadata"] | {"labels": {"owner": "ops"}}} for each in good]
    if scheduler == "volcano":
        larger = [*good[:-1], histories.volcano_queue("lab", weight=2, capability={GPU: 8})]
        return [good, good[::-1], labelled, larger, [*good, histories.volcano_queue("new")]]
    renamed = yaml.safe_load(yaml.safe_dump(good).replace(": all\n", ": everyone\n"))
    return [good, good[::-1], labelled, renamed, [*good, histories.local_queue("new", "lab", "maps")]]


@pytest.mark.quick(only=["proportion-jobs"])
@pytest.mark.parametrize(("setup", "form"), [(setup, form) for setup in SETUPS for form in SETUPS[setup][2]])
def test_a_harmless_edit_passes_and_nothing_is_assumed(check, setup, form):
    for queues in harmless_edits(SETUPS[setup][0]):
        result = check(setup, form, queues)
        assert result.exit_code == 0, result.output
        assert "assumed" not in result.output
        assert "never start" not in result.output
