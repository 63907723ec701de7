"""A plugin's error names the job and the virtual time."""

import pickle

import pytest

from gangsched import Engine, PluginError, replay_trace
from gangsched.controllers import Controller
from gangsched_framework.testing import make_node, make_pod, make_pod_group

POD = make_pod("p").requests(cpu=1)
GANG = make_pod_group("g").min_count(1).obj(), POD.in_group("g").obj()
IN_GANGS_CYCLE = "for pod/default/p in the cycle of podgroup/default/g"


def fail(*_):
    raise KeyError("team")


def error_of(methods, job, drive=Engine.run):
    engine = Engine(plugins=[type("Mine", (), methods)])
    engine.apply(make_node(name).capacity(cpu=1, pods=9).obj() for name in "ab")
    engine.advance(47)
    with pytest.raises(PluginError) as caught:
        engine.apply(job), drive(engine)
    return str(pickle.loads(pickle.dumps(caught.value)))  # as from a sweep's worker


@pytest.mark.parametrize("mistake", [fail, lambda *_: object()], ids=["raises", "wrong answer"])
@pytest.mark.parametrize(
    "method, job, where",
    [
        ("filter", POD.obj(), "in the cycle of pod/default/p"),
        ("filter", GANG, IN_GANGS_CYCLE),
        ("permit", GANG, IN_GANGS_CYCLE),
        ("placement_feasible", GANG, "in the cycle of podgroup/default/g"),
        ("pre_enqueue", GANG, "for pod/default/p of podgroup/default/g"),
        ("sort_key", GANG, "for podgroup/default/g"),
    ],
)
def test_in_an_engine(method, job, where, mistake):
    assert error_of({method: mistake}, job).endswith(f"({where} at 47s)")


def test_in_a_cycle_that_the_host_runs_in_stages():
    assert error_of({"filter": fail}, GANG, lambda engine: engine.core.pop().decide()).endswith(
        f"({IN_GANGS_CYCLE} at 47s)"
    )


def test_in_a_volcano_session():
    methods = {"on_session_open": lambda self, session: session.add_predicate(fail)}
    assert error_of(methods, POD.scheduler("volcano").obj()).endswith("(for pod/default/p at 47s)")


class ByPriority:
    def sort_key(self, job):
        return 1 // job.priority


@pytest.mark.parametrize("tracing", [False, True], ids=["job by job", "in the engine"])
def test_in_a_replay(tracing):
    rows = [{"submit": time, "duration": 9, "gpus": 1, "priority": priority} for time, priority in [(0, 1), (47, 0)]]
    with pytest.raises(PluginError, match=r"\(for podgroup/default/job-000002 at 47s\)"):
        replay_trace(rows, "1x8gpu", policy="fifo", plugins=[ByPriority], tracing=tracing)


@pytest.mark.parametrize("method", ["holds", "applied"])
def test_in_a_controller(method):
    engine = Engine(plugins=[type("Mine", (Controller,), {method: fail})])
    engine.advance(47)
    with pytest.raises(PluginError, match=r"\(for pod/default/p at 47s\)$"):
        engine.apply(POD.obj()), engine.run()
