"""A score or a status that a method may not return stops the run, and no gate fails in silence."""

import re

import pytest

from gangsched import PluginError, make_pod, replay_trace
from gangsched_framework.api import Code, Status, error, skip, unresolvable, unschedulable, wait
from tests.scheduler.engine.kube.test_plugin_mistakes import both_paths, gang, only_warning, plugin, run

POD = make_pod("p").requests(gpu=8).obj()
IN_A_RACK = gang(1, topology="rack")
RUNNING = [make_pod(name).requests(gpu=8).node(name).obj() for name in ("a1", "b1", "b2")]
PREEMPTOR = [*RUNNING, make_pod("p").requests(gpu=8).priority(1).obj()]
BESIDE = {
    "normalize_score": {"score": 0},
    "normalize_placement_score": {"score_placement": 0},
    "pre_score": {"score": 0},
    "reserve": {"unreserve": None},
    "add_pod": {"pre_filter": (None, None), "remove_pod": None, "filter": None},
    "remove_pod": {"pre_filter": (None, None), "add_pod": None, "filter": None},
}
"""The valid answers of the other methods that a method needs."""


def answering(method, answer, **members):
    answers = {**BESIDE.get(method, {}), method: answer}
    return plugin(**{name: lambda *_, each=each: each for name, each in answers.items()}, **members)


@pytest.mark.parametrize(
    ("method", "answer", "objects", "said"),
    [
        ("pre_enqueue", skip(), POD, "skip()"),
        ("pre_enqueue", wait(), POD, "wait()"),
        ("pre_filter", (None, wait()), POD, "wait()"),
        ("filter", skip(), POD, "skip()"),
        ("filter", wait(), IN_A_RACK, "wait()"),
        ("post_filter", (None, skip()), PREEMPTOR, "skip()"),
        ("remove_pod", unschedulable("no"), PREEMPTOR, "unschedulable(…)"),
        ("pre_score", unresolvable("no"), POD, "unresolvable(…)"),
        ("score", unschedulable("no"), POD, "unschedulable(…)"),
        ("score", skip(), POD, "skip()"),
        ("normalize_score", skip(), POD, "skip()"),
        ("reserve", skip(), POD, "skip()"),
        ("permit", skip(), POD, "skip()"),
        ("pre_bind", skip(), POD, "skip()"),
        ("bind", wait(), POD, "wait()"),
        ("generate_placements", ((), wait()), IN_A_RACK, "wait()"),
        ("placement_feasible", skip(), IN_A_RACK, "skip()"),
        ("score_placement", unschedulable("no"), IN_A_RACK, "unschedulable(…)"),
        ("normalize_placement_score", unschedulable("no"), IN_A_RACK, "unschedulable(…)"),
        ("pod_group_post_filter", (None, wait()), gang(4), "wait()"),
        ("pre_filter", (None, Status(Code.PENDING)), POD, "a status of Pending"),
        ("placement_feasible", Status(Code.PENDING), IN_A_RACK, "a status of Pending"),
        ("pod_group_post_filter", (None, Status(Code.PENDING)), gang(4), "a status of Pending"),
    ],
)
def test_a_status_that_a_method_may_not_return_stops_the_run(method, answer, objects, said):
    with pytest.raises(PluginError, match=re.escape(f"plugin Mine: {method} returned {said}, which it may not; ")):
        run([answering(method, answer)], objects)


@both_paths
@pytest.mark.quick(every=1)
@pytest.mark.parametrize(
    ("mine", "objects", "said"),
    [
        (answering("score", 101), POD, "score gave 101"),
        (answering("score", -1, stateless=True), IN_A_RACK, "score gave -1"),
        (answering("score_placement", 105), IN_A_RACK, "score_placement gave 105"),
    ],
)
def test_a_score_out_of_range_stops_the_run(mine, objects, said, accelerators):
    with pytest.raises(PluginError, match=f"plugin Mine: {said}, but expected 0 to 100"):
        run([mine], objects, nodes="a1 a2 b1 b2", accelerators=accelerators)


def test_only_the_normalised_score_must_be_in_range():
    def scaled_by(factor):
        def normalize_score(self, state, pod, nodes, scores):
            scores[:] = [int(score * factor) for score in scores]

        return answering("score", 1000, normalize_score=normalize_score)

    assert run([scaled_by(0.1)], POD).bindings
    with pytest.raises(PluginError, match="score gave 200"):
        run([scaled_by(0.2)], POD)


def test_an_error_only_fails_the_attempt():
    engine = run([answering("score", error("the service is down"))], POD)
    assert (engine.bindings, engine.warnings) == ({}, [])


def test_the_first_error_of_a_gate_gets_a_warning():
    mine = plugin(pre_enqueue=lambda self, pod: error(f"no answer for {pod.name}"))
    engine = run([mine], POD, make_pod("q").obj())
    assert not engine.bindings
    assert only_warning(engine).startswith("""plugin "Mine": pre_enqueue returned the error 'no answer for p'""")

    notes = []
    replay_trace([{"submit": 0, "duration": 60, "gpus": 8}], "1x8gpu", plugins=[mine], on_note=notes.append)
    assert any("pre_enqueue returned the error" in note for note in notes)
    assert run([answering("pre_enqueue", unresolvable("not approved"))], POD).warnings == []
