"""The search for remedies is bounded by its work, says when it has stopped early, and lets the cause go first."""

import pytest

from gangsched.cli import why as command
from gangsched.cli.cluster_options import ClusterOptions
from gangsched.why.answers import in_model
from gangsched.why.remedies import effort
from tests.scheduler.why.manifests import job, loaded, node, pod
from tests.scheduler.why.situations import kinds, starts_with


@pytest.fixture
def full_cluster():
    nodes = [each for at in range(160) for each in (node(f"n{at}"), pod(f"old-{at}", nodeName=f"n{at}"))]
    return loaded(*nodes, job("j", 4))


def test_a_search_within_its_limit_does_not_mention_it(full_cluster):
    answer = full_cluster.why("job/j")
    assert (kinds(answer), answer.document()["stoppedEarly"]) == (["add-nodes", "wait-for-jobs"], False)
    assert "stopped early" not in answer.text()


def test_a_search_that_has_spent_its_work_keeps_one_remedy_and_says_so(full_cluster, monkeypatch):
    monkeypatch.setattr(effort, "LEAST_BUDGET", 0)
    monkeypatch.setattr(effort, "BUDGET_PER_OBJECT", 1)
    answer = full_cluster.why("job/j")
    assert (kinds(answer), answer.document()["stoppedEarly"]) == (["add-nodes"], True)
    assert "The search stopped early" in answer.text()
    assert starts_with(full_cluster, answer.remedies[0], "job/j")


def test_a_terminal_gets_the_cause_before_the_search_and_no_line_twice(capsys, monkeypatch):
    engine, search, before = loaded(node("n"), job("j", 2)), in_model.search_remedies, []
    whole = engine.why("job/j").text(command.screen_width())

    def watched(*arguments):
        before.append(capsys.readouterr().out)
        return search(*arguments)

    monkeypatch.setattr(in_model, "search_remedies", watched)
    command._print_in_two_parts(
        engine, "job/j", None, ClusterOptions((), (), None, "auto", None, (), "", ""), lambda _: None
    )
    assert before == ["".join(whole.splitlines(keepends=True)[:2])]
    assert before[0] + capsys.readouterr().out == f"{whole}\n"


def test_a_long_trial_is_broken_off_only_if_there_is_a_remedy(monkeypatch):
    monkeypatch.setattr(effort, "LEAST_BUDGET", 0)
    monkeypatch.setattr(effort, "BUDGET_PER_OBJECT", 1)
    engine = loaded(node("n"), *(pod(f"p{at}") for at in range(50)))
    effort.Effort(400).run(engine.fork())
    with pytest.raises(effort.OutOfWork):
        effort.Effort(400, has_remedy=True).run(engine.fork())


def test_a_short_trial_ends_even_if_the_budget_is_spent():
    engine, spent = loaded(node("n"), pod("p")), effort.Effort(400, work=10**9, has_remedy=True)
    spent.run(engine)
    assert (engine.bindings, spent.stopped_early) == ({"default/p": "n"}, False)
