"""examples/service.py, the recipe for a host of one's own, keeps its gangs whole."""

import runpy
import sqlite3
from types import SimpleNamespace

import pytest

from gangsched import Bind
from tests.docs.pages import ROOT


@pytest.fixture(scope="module")
def example():
    return SimpleNamespace(**runpy.run_path(str(ROOT / "examples" / "service.py")))


class Crash(Exception):
    """The service's process dies."""


@pytest.fixture
def start(example, tmp_path):
    db = sqlite3.connect(tmp_path / "service.db")
    db.executescript(example.TABLES)

    def start_service(machines=2, policy="drf", **refusals):
        rows = [(f"m{number + 1}",) for number in range(machines)]
        db.executemany("insert into machines (name, gpus) values (?, 8)", rows)
        return example.Service(db, policy, example.Agents(refusals))

    yield start_service
    db.close()


@pytest.fixture
def restart(example, tmp_path):
    """Start a service on a new connection, which sees only what its predecessor has committed."""
    connections = []

    def restart_service(service, policy="drf"):
        service.db.close()
        connections.append(sqlite3.connect(tmp_path / "service.db"))
        return example.Service(connections[-1], policy, service.agents)

    yield restart_service
    for connection in connections:
        connection.close()


def crash(*_arguments):
    raise Crash


def submit(service, job, size, priority=0, seconds=100):
    service.submit(job, size=size, gpus=8, priority=priority, seconds=seconds)


def story(service, capsys):
    while service.run_once():
        service.core._check()
    assert not service.core.world.pods
    return [" ".join(line.split()) for line in capsys.readouterr().out.splitlines()]


def test_the_example_as_printed(example, capsys):
    example.main()
    assert capsys.readouterr().out == OUTPUT


@pytest.mark.parametrize("policy", ["kube", "fifo", "drf"])
def test_after_a_restart_the_gang_that_is_bound_in_part_goes_first(start, restart, capsys, policy):
    service = start(policy=policy)
    submit(service, "train", 2)
    while not service.is_bound_in_part("train"):
        service.run_once()
    submit(service, "newer", 1)
    service.db.execute("update jobs set submitted = -1 where name = 'newer'")  # so that each policy prefers it
    service.db.commit()
    assert story(restart(service, policy), capsys)[:2] == ["2 s train runs", "102 s train ends"]


def test_a_crash_after_a_task_was_allowed_to_run_does_not_start_it_again(start, restart, capsys):
    service = start(machines=1)
    submit(service, "train", 1)

    def answer_and_crash(service, bind):
        type(service.agents).answer(service.agents, service, bind)
        raise Crash

    service.agents.answer = answer_and_crash
    with pytest.raises(Crash):
        story(service, capsys)
    del service.agents.answer
    assert story(restart(service), capsys) == ["1 s train runs", "101 s train ends"]


def test_an_agent_that_missed_the_reply_gets_the_same_one_after_a_restart(start, restart):
    service = start()
    submit(service, "train", 2)
    confirmed, still_open = [each for each in service.core.step().decisions if isinstance(each, Bind)]
    service.carry_out([confirmed, still_open])
    assert service.started(confirmed, "")
    service = restart(service)
    assert (service.started(confirmed, ""), service.started(still_open, "")) == (True, False)


def test_a_crash_before_the_agent_hears_of_an_eviction_still_stops_the_victim(start, restart, capsys):
    service = start(machines=1)
    submit(service, "train", 1)
    service.agents.send(5, lambda service: submit(service, "urgent", 1, priority=10, seconds=5))
    service.agents.stop = crash
    with pytest.raises(Crash):
        story(service, capsys)
    del service.agents.stop
    assert story(restart(service), capsys)[:3] == ["1 s train runs", "5 s train-0 is evicted", "16 s urgent runs"]


def test_a_crash_between_two_victims_stops_their_gang_whole(start, restart, capsys):
    service = start()
    submit(service, "train", 2)
    service.agents.send(5, lambda service: submit(service, "urgent", 1, priority=10))
    service.agents.stop = crash
    with pytest.raises(Crash):
        story(service, capsys)
    del service.agents.stop
    assert restart(service).names("select name from tasks where stopping") == ["train-0", "train-1"]


def test_a_crash_after_a_message_keeps_its_effect(start, restart):
    service = start()
    service.agents.send(1, lambda service: submit(service, "train", 1))
    service.run_once()
    assert restart(service).core.pod("default/train-0") is not None


def test_a_job_that_is_cancelled_while_it_runs_does_not_end_again(start, capsys):
    service = start()
    submit(service, "first", 2)
    submit(service, "second", 2, seconds=10)
    service.agents.send(5, lambda service: service.remove("first"))
    assert story(service, capsys) == ["1 s first runs", "6 s second runs", "16 s second ends"]


def test_a_machine_that_keeps_refusing_is_cordoned(start, capsys):
    service = start(machines=3, m2=10**6)
    submit(service, "train", 2)
    assert story(service, capsys)[-2:] == ["12 s train runs", "112 s train ends"]
    assert service.names("select name from machines where cordoned") == ["m2"]


def test_a_late_answer_does_not_count_for_a_job_that_was_submitted_again(start, capsys):
    service = start(machines=1, m1=1)
    submit(service, "train", 1)
    service.carry_out(service.core.step().decisions)
    service.remove("train")
    submit(service, "train", 1)
    assert story(service, capsys) == ["1 s m1 refuses to start a task", "1 s train runs", "101 s train ends"]


def test_a_victim_whose_start_is_open_never_runs(start, capsys):
    service = start(machines=1)
    submit(service, "train", 1)
    service.carry_out(service.core.step().decisions)
    submit(service, "urgent", 1, priority=10)
    assert story(service, capsys) == ["1 s urgent runs", "101 s urgent ends", "102 s train runs", "202 s train ends"]


def test_a_preemptor_waits_for_its_victim_instead_of_choosing_another(example, start, capsys):
    service = start()
    submit(service, "one", 1)
    submit(service, "two", 1)
    service.agents.send(5, lambda service: submit(service, "urgent", 1, priority=10, seconds=5))
    service.agents.send(7, lambda service: service.core.activate([service.core.pod("default/urgent-0")]))
    while service.agents.now < 7 * example.SECOND:
        service.run_once()
    assert service.core.pod("default/urgent-0").status.nominated_node_name
    assert sum("is evicted" in line for line in story(service, capsys)) == 1


OUTPUT = """\
   1 s  the service restarts, with one task of train started
   1 s  m2 refuses to start a task
   2 s  m2 refuses to start a task
   3 s  m2 refuses to start a task
   4 s  m2 refuses to start a task
   7 s  train runs
  30 s  train-0 is evicted
  30 s  train-1 is evicted
  41 s  urgent runs
  61 s  urgent ends
  62 s  tune runs
 112 s  tune ends
 113 s  train runs
 213 s  train ends
"""
