"""The branches of scheduler_perf's templates, and its thresholds."""

import pytest

from gangsched import GangschedError
from gangsched.bench.scheduler_perf.template import render
from tests.scheduler.cli.command import gangsched

VALUES = {"Index": 7, "on": True, "off": False, "zero": 0, "empty": "", "text": "0"}


@pytest.mark.parametrize(
    "text, expected",
    [
        ("{{if .gone}}{{AddInt 0 .gone}}{{.gone}}{{else}}1{{end}}", "1"),
        ("a{{if .Index}}{{AddInt 1 .Index}}{{else}}1{{end}}z", "a8z"),
        ("{{if .off}}a{{else if .zero}}b{{else if .empty}}c{{else if .text}}d{{else if .on}}e{{else}}f{{end}}", "d"),
        ("{{if .off}}{{if .on}}a{{else}}b{{end}}c{{else}}{{if .off}}d{{else}}e{{end}}f{{end}}", "ef"),
        ("a\n {{- if (Mod .Index 7) }}\nb\n {{- end }}\nc", "a\nc"),
    ],
)
def test_only_the_first_branch_that_holds_is_evaluated(text, expected):
    assert render(text, "t", VALUES, pytest.fail) == expected


@pytest.mark.parametrize(
    "text, says",
    [
        ("{{if .on}}", "is missing"),
        ("{{end}}", "no open"),
        ("{{if}}{{end}}", "expected one value"),
        ("{{if .on}}{{else}}{{else}}{{end}}", "has had its"),
        ("{{if .on}}{{else .off}}{{end}}", "nothing after else"),
        ("{{if .off}}{{range .on}}{{end}}{{end}}", "range is not supported"),
    ],
)
def test_a_broken_branch_names_its_line(text, says):
    with pytest.raises(GangschedError, match=f"^t:2: .*{says}"):
        render(f"\n{text}\n", "t", VALUES, pytest.fail)


@pytest.mark.parametrize("case, warns", [("A/with", True), ("A/without", False)])
def test_a_threshold_gets_a_warning(tmp_path, case, warns):
    (tmp_path / "perf.yaml").write_text(
        "- name: A\n  workloadTemplate:\n  - {opcode: createNodes, count: 1}\n"
        "  - {opcode: createPods, count: 1, collectMetrics: true}\n"
        "  workloads: [{name: with, threshold: 99999999}, {name: without}]\n"
    )
    result = gangsched("bench", "-f", str(tmp_path / "perf.yaml"), case, "--rounds", "1")
    assert (result.exit_code, "threshold is ignored" in result.stderr) == (0, warns)


@pytest.mark.parametrize(
    "expression, expected",
    [
        ('eq .text "0"', "true"),
        ('eq .text "0.0"', "false"),
        ('eq .text "a" "0"', "true"),
        ('.text | ne "a b"', "true"),
        ("eq (Mod .Index 7) .zero", "true"),
        ("ne .on true", "false"),
        ('eq .gone ""', "false"),
        ('ne .gone "all"', "true"),
    ],
)
def test_eq_and_ne_compare_values_as_they_are(expression, expected):
    assert render("{{" + expression + "}}", "t", VALUES, pytest.fail) == expected


@pytest.mark.parametrize(
    "expression, says", [("eq .text 0", "types"), ("eq .on 1", "types"), ("eq 1", "two"), ("ne 1 2 3", "two")]
)
def test_a_bad_comparison_is_refused(expression, says):
    with pytest.raises(GangschedError, match=says):
        render("{{" + expression + "}}", "t", VALUES, pytest.fail)
