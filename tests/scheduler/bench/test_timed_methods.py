"""``by_plugin`` knows every method of a built-in plugin that the engine calls."""

import inspect
from functools import cache

import pytest

from gangsched.bench import plugin_times
from gangsched.bench.plugin_times import PluginTimer
from gangsched.config.policies import POLICIES
from gangsched.notes import without_logged_warnings
from gangsched_framework.runtime.guards import CONTRACT
from gangsched_plugins.fairshare.proportion_book import ProportionBook
from gangsched_plugins.queue_sort.proportion import Proportion
from tests.scheduler.bench.busy import busy, watching_calls


class OwnProportion(Proportion):
    name = "OwnProportion"


SETUPS = {
    **{policy: {"policy": policy} for policy in POLICIES if policy != "volcano"},
    "capacity": {"policy": "drf", "plugins": ["Capacity", "Reclaim"]},
    "reclaim": {"policy": "proportion", "plugins": ["Reclaim", "EasyBackfill"]},
    "guarantees": {"plugins": ["Proportion"]},
    "toleration": {"plugins": ["PreemptionToleration"], "retry": "on-release"},
    "subclass": {"policy": "drf", "plugins": [OwnProportion]},
}


def is_timed(frame):
    while frame is not None and (frame.f_globals is not vars(plugin_times) or frame.f_code.co_name != "run"):
        frame = frame.f_back
    return frame is not None


def is_of_plugin(frame):
    """Whether the frame runs a method of a built-in plugin, or of the book in which a fair sort keeps its shares."""
    if not frame.f_globals.get("__name__", "").startswith("gangsched_plugins") or "<" in frame.f_code.co_qualname:
        return False
    owner = type(frame.f_locals.get("self"))
    return isinstance(getattr(owner, "name", None), str) or owner.__name__.endswith(("Book", "Gate"))


@pytest.mark.quick(only=["kube", "hdrf", "capacity", "reclaim", "subclass"])
@pytest.mark.filterwarnings("error:.*the copy starts without")
@pytest.mark.parametrize("setup", SETUPS)
def test_no_call_escapes_the_timer_and_no_cycle_changes(setup):
    start, timer, timed_calls, missed = busy(1, **SETUPS[setup]), PluginTimer(), set(), set()
    plain, timed = start.fork(), timer.fork(start)
    of_plain, of_timed = [], []
    plain.on_report.append(lambda report: of_plain.append(list(report.pods)))
    timed.on_report.append(lambda report: of_timed.append(list(report.pods)))

    def note(frame):
        if is_of_plugin(frame):
            (timed_calls if is_timed(frame) else missed).add(frame.f_code)

    timer.is_on = True
    with without_logged_warnings(), watching_calls(note):  # as in the fixture
        timed.run_until("3m")
    plain.run_until("3m")

    missed -= {code for code in timed_calls if code.co_flags & inspect.CO_GENERATOR}  # Python resumes one to close it
    assert timed_calls
    assert not missed, [code.co_qualname for code in missed]
    assert (of_timed, timed.bindings) == (of_plain, plain.bindings)


def test_the_timer_knows_each_method_of_the_contract():
    does_everything = type("Everything", (), dict.fromkeys(CONTRACT))()
    unknown = CONTRACT.keys() - plugin_times._points_of(does_everything).keys()
    assert unknown == {"export_state", "restore_state", "events_to_register"}, unknown  # no cycle calls these


def test_proportion_is_charged_with_its_water_filling(monkeypatch):
    settle, seconds, timer = ProportionBook.settle, [], PluginTimer()
    monkeypatch.setattr(ProportionBook, "settle", lambda book: seconds.append(1) or settle(book))
    monkeypatch.setattr(plugin_times, "call_time", lambda: len(seconds))
    engine = timer.fork(busy(1, policy="proportion"))
    seconds.clear()
    timer.is_on = True
    engine.run_until("1m")
    assert sum(row.cpu_seconds for row in timer.rows() if row.plugin == "Proportion") == len(seconds) > 0


@pytest.mark.quick(only=["row_kinds"])
@pytest.mark.parametrize("name", ["row_kinds", "free_space", "far_reaching", "entitlements"])
def test_a_plugins_own_helper_is_not_wrapped(name):
    body = {name: cache(lambda self: ()), "filter": lambda self, *_: getattr(self, name).cache_clear()}
    timer = PluginTimer()
    engine = timer.fork(busy(1, plugins=[type("Mine", (), body)]))
    timer.is_on = True
    engine.run_until("1m")
    assert [row.extension_point for row in timer.rows() if row.plugin == "Mine"] == ["Filter"]
