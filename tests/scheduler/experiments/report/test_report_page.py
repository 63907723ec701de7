"""The words and tables of a comparison's report. Drawing is slow, so most tests read one section by itself."""

import html
import re
import sys
from pathlib import Path

import pandas as pd
import pytest
from attrs import evolve

from gangsched import GangschedError, compare
from gangsched.experiments.comparison import Comparison
from gangsched.experiments.judging.headline import QUEUED
from gangsched.experiments.judging.metrics import DEFINITIONS
from gangsched.experiments.report import charts, page, page_details
from gangsched.experiments.report.effect_chart import effect_chart, mark_of
from gangsched.experiments.sweep_result import Sweep
from gangsched.experiments.text.finding import Words
from gangsched.experiments.text.main_table import MainTable
from gangsched.experiments.text.views import Shown
from tests.scheduler.experiments.given_results import GPU, figures, job, outcome, run, split


def lines_of(elements):
    """The text of each heading, paragraph and row. Cells are joined by a bar, and a mark shows as *text*."""
    text = re.sub(r"(?s)<(svg|style|dl)\b.*?</\1>", "", "\n".join(elements))
    text = re.sub("</?mark[^>]*>", "*", re.sub("</t[dh]><t[dh]>", "|", text)).replace("<br>", " // ")
    return [html.unescape(line) for line in re.split(r"<[^>]*>|\n", text) if line]


def opening(own, runs=None, verdict=(), not_judged=(), warnings=()):
    shown = Shown(table=MainTable(outcome=own), words=Words(verdict), not_judged=not_judged)
    return page._opening(page.Report(runs=runs or [run(name) for name in own.names], shown=shown, warnings=warnings))


def queue(deserved, allocated=0, wait=None, resource=GPU):
    waits = {"count": int(wait is not None), "mean": wait or 0}
    return {"allocated": {resource: allocated}, "deserved": {resource: deserved}, "waiting_seconds": waits}


def shares_of(*resources):
    return [dict(time=0, queue="a", resource=each, allocated=1, deserved=1) for each in resources]


# --- the first screen -------------------------------------------------------------------------------------------------

OF_THREE = "Do jobs spend less time queued under b or c than under a?"


@pytest.mark.parametrize(
    "runs, verdict, question, answer",
    [
        (1, [], "How long are jobs queued under a, and why?", "The mean time queued is 9s."),
        (2, ["Yes."], "Do jobs spend less time queued under b than under a?", "Yes."),
        (3, ["Yes."], OF_THREE, "Yes."),
        (4, ["Yes."], "Do jobs spend less time queued under any of 3 other settings than under a?", "Yes."),
    ],
)
def test_the_first_screen_asks_a_question_and_answers_it(runs, verdict, question, answer):
    own = outcome(*[figures(queued_mean=9)] * runs)
    assert lines_of(opening(own, verdict=verdict)) == [question, question, "The jobs.", answer]


def test_a_failed_check_stands_above_the_question_and_all_but_two_warnings_are_folded_away():
    own = outcome(figures(), figures(), figures(), require="jobs<=0")
    parts = dict(verdict=["It FAILS.", "<b>old"], not_judged=["a gap"], warnings=["one", "two", "three"])
    assert lines_of(opening(own, **parts)) == [
        OF_THREE,
        "It FAILS.",
        OF_THREE,
        "The jobs.",
        "<b>old",
        "Not judged: a gap.",
        "Warning: one.",
        "More warnings: 2",
        "Warning: two.",
        "Warning: three.",
    ]


def setting_line(*runs):
    return lines_of(opening(outcome(*[figures()] * len(runs)), runs))[2]


@pytest.mark.parametrize(
    "options, gpus, line",
    [
        (dict(trace="logs/may.csv", nodes="2x8gpu", load=1), 16, "The jobs of may.csv, replayed on 2x8gpu (16 GPUs)."),
        (dict(trace=[{}], load=1.5, seed=0, until="1d"), 0, "The jobs (load 1.5, seed 0, until 1d)."),
        (dict(nodes=[Path("dump/nodes.yaml"), "1x4gpu"]), 0, "The jobs, replayed on nodes.yaml + 1x4gpu."),
        (dict(nodes=["1x4gpu", {"gpus": 8}]), 1200.0005, "The jobs, replayed on 1,200 GPUs."),
        ({}, 11.6, "The jobs, replayed on 12 GPUs on average."),
        (dict(add_nodes="1x8gpu"), 16, "The jobs, replayed on 16 GPUs."),
        (dict(nodes="2xnvidia.com/gpu=8"), 16, "The jobs, replayed on 2xnvidia.com/gpu=8 (16 GPUs)."),
        (
            dict(nodes="1x8gpu", add_nodes=["2x8gpu"], pool="0..1x4gpu"),
            25.2,
            "The jobs, replayed on 1x8gpu + 2x8gpu + 0..1x4gpu (25 GPUs on average).",
        ),
    ],
)
def test_the_first_screen_names_the_trace_and_the_cluster(options, gpus, line):
    capacity = dict(gpu_seconds={"capacity": 10 * gpus}) if gpus else {}
    assert setting_line(run("a", options=options, end=10, **capacity)) == line


def test_runs_on_different_clusters_have_a_line_for_each():
    runs = [run("", options={"nodes": nodes}, end=0) for nodes in ("old", "new", "old")]
    assert setting_line(*runs) == "a, c: The jobs, replayed on old. // b: The jobs, replayed on new."


# --- the effects ------------------------------------------------------------------------------------------------------


def test_each_later_run_has_a_panel_with_the_effects_on_all_jobs_the_queues_fairness_and_lost_work():
    def one(mean, of_x, excess, lost):
        queues = {"x": dict(queued_mean=of_x), "y": dict(queued_mean=10)}
        return figures(queued_mean=mean, excess_gpu_seconds=excess, lost_gpu_hours=lost, by=queues)

    own = outcome(one(100, 10, 80, 0), one(50, 40, 20, 3), one(100, 10, 80, 0), seeds=2)
    heading, _, panels = effect_chart(MainTable(outcome=own))
    rows = re.findall(r'<tr class="(\w+).*?<td>(.*?)</td>.*?(?:<circle cx|<text x)="(.*?)%".*?<td>(.*?)</td>', panels)
    assert (heading, re.findall('aria-label="(.)"', panels)) == ("<h2>Changes against a</h2>", ["b", "c"])
    assert rows[:6] == [
        ("better", "time queued, mean", "27.0", "-50%"),
        ("worse", "queue x", "96.0", "+300%"),
        ("unclear", "queue y", "50.0", "0%"),
        ("better", "excess GPU hours (less is fairer)", "15.5", "-75%"),
        ("worse", "GPU hours lost", "96.0", "+3.00"),
        ("unclear", "time queued, mean", "50.0", "0%"),
    ]


@pytest.mark.parametrize("after, kind, interval", [(50, "ratio", (-0.5, -0.2)), (0, "difference", (-1, -0.2))])
def test_an_interval_is_drawn_as_a_part_of_the_baselines_value(after, kind, interval):
    first, second = figures(queued_mean=100), figures(queued_mean=after)
    own = evolve(outcome(first, second), resamples=[[first] * 2, [figures(queued_mean=80)] * 2])
    assert own.effect(1, "queued_mean")["kind"] == kind
    assert mark_of(own, 1, "queued_mean", None).interval == pytest.approx(interval)
    low, high = (f"{50 + 46 * end / abs(interval[0]):.1f}%" for end in interval)
    assert f'<line x1="{low}" x2="{high}"' in "".join(effect_chart(MainTable(outcome=own)))


def test_one_run_has_no_effects():
    assert list(effect_chart(MainTable(outcome=outcome(figures(queued_mean=1))))) == []


# --- the time shown ---------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    "jobs, end, shown",
    [
        pytest.param([job("x", 100, 200), job("y", 150, None)], 900, (100, 900), id="long after the last start"),
        pytest.param([job("x", 100, None), job("y", 200, None)], 100, (0, 100), id="no time after the first arrival"),
        pytest.param([], 900, (0, 900), id="no job"),
        pytest.param([], 0, (0, 1), id="no time"),
    ],
)
def test_the_charts_run_from_the_first_arrival_to_the_end_of_the_replay(jobs, end, shown):
    assert page.time_shown([run("empty", end=0), run("a", *jobs, end=end)]) == pytest.approx(shown)


# --- details ----------------------------------------------------------------------------------------------------------


def test_the_longest_waits_of_a_cpu_cluster_are_sized_in_cpus():
    runs = [run("a", job("x", 0, 60, gpus=0, cpus=1200), job("y", 0, 5, gpus=0, cpus=None))]
    runs.append(run("b", job("x", 0, 1, gpus=0, cpus=2)))
    assert lines_of([next(page_details.details(runs, [], [], 0, 1))])[2:] == [
        "a",
        "job|queue|pods|CPUs|arrived|waited|causes",
        "x|a|1|1,200|0s|1m|not recorded",
        "y|a|1|-|0s|5s|not recorded",
        "b",
        "job|queue|pods|CPUs|arrived|waited|causes",
        "x|a|1|2|0s|1s|not recorded",
    ]


@pytest.mark.parametrize(
    "resources, on_cpus, drawn",
    [
        (["cpu", "amd.com/fpga", GPU], False, GPU),
        (["cpu", "google.com/tpu"], False, "google.com/tpu"),
        (["pods", "memory", "cpu"], False, "cpu"),
        (["cpu", GPU], True, "cpu"),
        (["pods"], True, "pods"),
    ],
)
def test_the_shares_are_drawn_in_the_resource_that_the_jobs_compete_for(resources, on_cpus, drawn):
    sizes = {
        "other": queue(9, resource="other"),
        "small": queue(0.5, resource=drawn),
        "large": queue(2, resource=drawn),
    }
    own = run("a", job("x", 0, 0, gpus=int(not on_cpus), cpus=1), shares=shares_of(*resources), queues=sizes)
    _, shares, _ = page_details.every_chart([own], ["a"], [], [], 0, 1)["queues"]
    assert (shares.queues, shares.resource) == (["large", "small", "other"], drawn)


@pytest.mark.parametrize("count, ending", [(6, "less is fairer."), (7, "These are the 6 largest of 7 queues.")])
def test_the_shares_say_if_queues_are_left_out(count, ending, monkeypatch):
    monkeypatch.setattr(charts, "svg", lambda *_: "")
    own = run("a", shares=shares_of(GPU), queues={name: queue(1) for name in "abcdefg"[:count]})
    assert lines_of(page_details.shares([own], ["a"], 0, 1))[1].endswith(ending)


def test_a_chart_that_has_a_row_to_itself_is_drawn_for_the_whole_page_and_for_a_phone(monkeypatch):
    monkeypatch.setattr(charts, "svg", lambda draw, *arguments: f"[{draw(*arguments).get_figwidth():g} inches]")
    own = run("a", job("x", 0, 0, 100), end=100, shares=shares_of(GPU), queues={"a": queue(1), "b": queue(1)})
    assert lines_of(page_details.shares([own], ["a"], 0, 100))[-1] == "[9 inches][3.6 inches]"
    assert lines_of(page_details.distribution([own], QUEUED))[-1] == "[9 inches][5 inches]"


@pytest.mark.parametrize("known", [dict(shares=shares_of(GPU)), dict(queues={"a": queue(1)})])
def test_a_chart_without_data_is_refused(known):
    with pytest.raises(GangschedError, match=r"expected causes, time_in_line, waiting, waiting_by_size, utilisation$"):
        Comparison([run("a", **known)]).chart("queues")


# --- the whole page ---------------------------------------------------------------------------------------------------


def sections_of(result, *command):
    """The lines under each heading, and the names of the charts."""
    result.write_report("r.html", *command)
    text = Path("r.html").read_text(encoding="utf-8")
    sections = [lines_of([part]) for part in re.split("<h2>|<summary>", text)[1:]]
    return {title: lines for title, *lines in sections}, re.findall('aria-label="([^"]*)"><svg', text)


@pytest.mark.slow
def test_the_details_of_a_report(monkeypatch):
    monkeypatch.setattr(charts, "MOST_JOBS", 2)
    jobs = job("x", 0, 0, 100), job("y", 60, 600, 900), job("z", 90, None, pods=2, gpus=16, why="too large")
    full = run(
        "full",
        *jobs,
        end=900,
        options={"trace": "t.csv"},
        shares=shares_of(GPU),
        queues={"idle": queue(1, resource="cpu"), "a": queue(6, 4.25, wait=90)},
        gpu_seconds=dict(capacity=4, useful=1, held=1, lost=1, idle=1),
        causes=split(capacity=1, of_a_later_release=2),
        causes_by_queue={"less": split(capacity=1), "more": split(order=2)},
    )
    full.causes = {"y": [dict(share=0.25, cause="order", example="x is first")]}
    sections, drawn = sections_of(Comparison([full, run("bare", job("x", 0, 0), end=10)]), "gangsched compare a b")
    assert (
        drawn
        == [title for title in sections if title in drawn]
        == [
            "What each queue held and deserved",
            "How long jobs are queued",
            "Why jobs are queued",
            "Waiting time",
            "Waiting by gang size",
            "Utilisation and backlog",
            "Where the GPU time went",
            "Timeline of jobs",
        ]
    )
    assert list(sections)[:6] == ["Changes against full", *drawn[:2], "Figures", drawn[2], "Details"]
    assert sections[drawn[0]][0].endswith("No shares were recorded under bare.")
    assert sections["Why jobs are queued"][:4] == [
        "BY CAUSE|full|bare",
        "job hours queued|3.0|-",
        "  capacity: too little is free in total|1.0|-",
        "  of_a_later_release|2.0|-",
    ]
    assert sections["Why jobs are queued"][-2:] == [
        "Not every run has recorded its causes. Replay it with --causes, or with causes=True.",
        "Each point is the mean over 3s. In the last row, a paler node is less in use, and nodes that never had a pod "
        "are left out.",
    ]
    assert sections["Every figure"][-2:] == [
        "mean wait, 9-16 GPUs (n=1)|- (1 never)|-",
        "First difference, after 10m: pod y-0 of job y //   full binds it to n1 at 600 s //   bare does not bind it",
    ]
    assert sections["Causes by queue"][1:] == ["full", "queue|capacity|order", "more|0|2.0 (4.0)", "less|1.0 (2.0)|0"]
    assert sections["Longest waits"] == [
        "The time includes waits after an eviction or a failure. "
        "For a finer answer on the first wait, add --why JOB to the run's command under Reproduce.",
        "full",
        "job|queue|pods|GPUs|arrived|waited|causes",
        "z|a|2|16|1m 30s|13m 30s|never placed: too large",
        "y|a|1|8|1m|9m|25% order: x is first",
        "bare",
        "No job waited.",
    ]
    assert "Of 3 jobs, these 2 arrived around the longest wait under full." in sections["Timeline of jobs"][0]
    assert sections["Mean shares of the queues"] == [
        "Each cell shows means over the whole run, as held / deserved (wait).",
        "queue|full|bare",
        "a|4.2 / 6.0 (1m 30s)|-",
        "idle|0.0 / 0.0 (-)|-",
    ]
    command, _, *of_runs = sections["Reproduce"]
    assert [command, *of_runs] == [
        "gangsched compare a b",
        "# full: abc // gangsched replay t.csv",
        "# bare: abc // # replayed from Python",
    ]


def test_a_report_leaves_out_what_its_runs_do_not_have():
    sections, _ = sections_of(Comparison([run("a", job("x", 0, 0, gpus=0), causes={}, shares=shares_of(GPU))]))
    assert {"What each queue held and deserved", "Causes by queue", "Where the GPU time went"}.isdisjoint(sections)
    assert sections["Why jobs are queued"] == [
        "Each point is the mean over 1s. In the last row, a paler node is less in use, and nodes that never had a pod "
        "are left out."
    ]
    assert "strip" not in sections["Timeline of jobs"][0]
    assert sections["Mean shares of the queues"] == ["These runs did not record the shares of queues."]
    assert "<pre></pre>" not in Path("r.html").read_text(encoding="utf-8")


# --- the command and the file -----------------------------------------------------------------------------------------


class Pack:
    pass


@pytest.mark.parametrize(
    "options, flags",
    [
        (dict(load=1, restart_cost="0s", format="auto", queues=[], topology="", lenient=False, causes=False), ""),
        (dict(seed=0, load=1.5, lenient=True, causes=True), "--load 1.5 --seed 0 --lenient --causes"),
        (dict(nodes=Path("my nodes.csv")), "--nodes 'my nodes.csv'"),
        (dict(price={"A100": 2, "H100": 3.5}), "--price A100=2,H100=3.5"),
        (dict(feature_gates={"GenericWorkload": False}), "--feature-gates GenericWorkload=false"),
        (dict(config={"retry": "on-release"}), "--config '<dict>'"),
        (dict(plugins=["mine.py:Spread", Pack, Pack()]), "--plugin mine.py:Spread --plugin '<Pack>' --plugin '<Pack>'"),
        (dict(nodes=["1x8gpu", {"gpus": 8}]), "--nodes '<list>'"),
    ],
)
def test_the_command_of_a_run_has_the_options_that_are_no_defaults(options, flags):
    assert page.replay_command({"trace": "t.csv", **options}) == f"gangsched replay t.csv {flags}".strip()


def test_the_command_of_a_run_on_a_table_of_nodes_names_its_type():
    (own,) = compare("jobs.csv", pd.DataFrame({"name": ["a"], "gpus": [8]}), policy="fifo", quiet=True).runs
    assert page.replay_command(own.options) == "gangsched replay jobs.csv --nodes '<DataFrame>' --policy fifo"


def test_a_report_needs_a_name_that_is_no_folder():
    Path("taken.html").mkdir()
    page.check_report("taken.html/new/deeper/PAGE.HTM")
    with pytest.raises(GangschedError, match=r"a file name that ends in \.html"):
        page.check_report("taken.html")


def test_a_report_needs_a_folder_that_can_be_written_to(monkeypatch):
    Path("jobs.csv").chmod(0o755)
    with pytest.raises(GangschedError, match="a folder that you can write to"):
        page.check_report("jobs.csv/r.html")
    monkeypatch.setattr("os.access", lambda *_: False)  # root may write to any folder
    with pytest.raises(GangschedError, match="a folder that you can write to"):
        page.check_report("r.html")


@pytest.mark.parametrize("use", [lambda: page.check_report("r.html"), lambda: Sweep([], 0).chart()])
def test_charts_name_the_extra_that_they_need(use, monkeypatch):
    monkeypatch.setitem(sys.modules, "matplotlib", None)
    with pytest.raises(GangschedError, match='needs the "report" extra'):
        use()


def test_no_definition_has_a_sentence_pasted_into_another():
    assert [name for name, text in DEFINITIONS.items() if re.search(r"\.\.$|^\w+ \w+ (All|The) ", text)] == []
