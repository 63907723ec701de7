"""How many local processes run at once, and what ends them. The processes are stand-ins, so none is started."""

import multiprocessing
import os

import pytest

from gangsched import compare
from gangsched.experiments.running import replays
from gangsched.experiments.running.workers import in_processes


@pytest.fixture
def events(monkeypatch):
    """What happened to the process of each task. One whose task is "dies" sends nothing."""
    events = []

    class Process:
        exitcode = None

        def __init__(self, target, args, daemon):
            self.sender, self.function, (self.task,) = args
            assert daemon, "it must not keep the program from ending"

        def start(self):
            events.append(f"start {self.task}")
            if self.task != "dies":
                self.sender.send(self.function(self.task))

        def kill(self):
            events.append(f"kill {self.task}")

        def join(self):
            events.append(f"join {self.task}")
            self.exitcode = -9 if self.task == "dies" else 0

    monkeypatch.setattr(multiprocessing, "Process", Process)
    return events


def test_no_more_processes_run_at_once_than_were_asked_for(events):
    assert list(in_processes(str.upper, ["a", "b", "c"], 2)) == [(0, "A"), (1, "B"), (2, "C")]
    assert events == ["start a", "start b", "join a", "join b", "start c", "join c"]


def test_a_process_that_dies_fails_only_its_own_task(events):
    outcomes = [str(outcome) for _, outcome in in_processes(str.upper, [("dies",), ("b",)], 1)]
    assert outcomes == ["the run's process ended with code -9 (-9 often means that it ran out of memory)", "B"]


def test_a_sweep_that_is_interrupted_ends_its_processes_and_starts_no_more(events):
    outcomes = in_processes(str.upper, ["a", "b", "c"], 2)
    next(outcomes)
    outcomes.close()
    assert events == ["start a", "start b", "join a", "kill b", "join b"]


@pytest.mark.parametrize(
    "cpus, processes, runs, at_once",
    [
        (2, None, 3, 3),
        (2, None, 4, 2),
        (3, None, 2, 3),
        (1, None, 2, None),
        (2, 2, 3, 2),
        (2, 1, 3, None),
        (2, 2, 1, None),
    ],
)
def test_one_replay_more_than_there_are_cpus_runs_beside_the_others(monkeypatch, cpus, processes, runs, at_once):
    """None stands for replays in this process."""

    class Started(Exception):
        pass

    def start(*arguments):
        raise Started(arguments[2] if arguments[1:] else None)

    monkeypatch.setattr(os, "sched_getaffinity", lambda _pid: range(cpus), raising=False)
    monkeypatch.setattr(replays, "in_processes", start)
    policies = ["kube", "kube+gangs=none", "kube+gangs=flat", "kube+on-release"][:runs]
    with pytest.raises(Started, match=str(at_once)):
        compare("jobs.csv", "1x8gpu", policies=policies, processes=processes, on_start=start, quiet=True)
