"""An option that is given twice counts twice, or the user hears that it does not."""

import subprocess
import sys

import pytest

from tests.scheduler.cli.command import gangsched, gangsched_json

POD = """
{apiVersion: v1, kind: Pod, metadata: {name: p},
 spec: {containers: [{name: main, image: x, resources: {limits: {nvidia.com/gpu: 8}}}]}}
"""
JOBS = "submit,duration,gpus\n0,10,1\n"


def test_run_adds_the_nodes_of_each_option():
    result = gangsched("run", "-f", "-", "--nodes", "2x8gpu", "--nodes", "1x4gpu", stdin=POD)
    assert result.stdout.startswith("1 of 1 pod bound; 3 nodes.")


@pytest.mark.parametrize(
    ("option", "first", "second"),
    [
        ("--feature-gates", "SchedulerPopFromBackoffQ=false", "PodGroupPreemptionPolicy=true"),
        ("--group-scheduling", "preCheck=false", "childOrder=smallest"),
    ],
)
def test_repeated_assignments_add_up(option, first, second):
    apart = gangsched_json("config", "view", option, first, option, second)
    assert apart == gangsched_json("config", "view", option, f"{first},{second}")
    assert apart != gangsched_json("config", "view", option, second)


def test_a_later_assignment_overrides_an_earlier_one():
    option, first = "--group-scheduling", "childOrder=hardest,preCheck=false"
    both = gangsched_json("config", "view", option, first, option, "childOrder=creation")
    assert both == gangsched_json("config", "view", option, "preCheck=false,childOrder=creation")


@pytest.mark.slow
def test_looking_for_repeats_keeps_the_short_help_option():
    # click builds a command's help option once, so only a new process shows its names.
    line = [sys.executable, "-m", "gangsched", "top", "-h"]
    result = subprocess.run(line, capture_output=True, text=True, check=False)
    assert (result.returncode, "-h, --help" in result.stdout) == (0, True)


def test_repeated_columns_add_up():
    result = gangsched("replay", "-", "--columns", "submit=a", "--columns", "duration=b", stdin="a,b,gpus\n0,10,1\n")
    assert (result.exit_code, "submit=a, duration=b" in result.stderr) == (0, True)


def test_a_repeated_option_of_one_value_gets_a_warning():
    warning = "warning: --policy is given 2 times; only the last one counts\n"
    assert gangsched("replay", "-", "--policy", "fifo", "--policy=sjf", stdin=JOBS).stderr.startswith(warning)
    assert "warning" not in gangsched("replay", "-", "--policy", "sjf", "--check", "--check", stdin=JOBS).stderr


def test_compare_still_refuses_what_may_be_meant_as_two_runs():
    result = gangsched("compare", "-", "--feature-gates", "A=true", "--feature-gates", "A=false", stdin=JOBS)
    assert result.exit_code == 2
    assert result.stderr.startswith("gangsched compare: --feature-gates may be given once")
