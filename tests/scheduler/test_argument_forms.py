"""Neighbouring calls take the same forms of durations and of lists, and an error names the call that was meant."""

import io
from datetime import timedelta
from itertools import chain

import click
import numpy as np
import pytest

from gangsched import Engine, GangschedError, ReplayOptions, engine_at, replay_trace
from gangsched.bench.fixture import benchmark_engine
from gangsched.cli.live import schedule
from gangsched.experiments.running.grid import by_name
from gangsched.host.user_controllers.contract import Controller
from gangsched.traces.tables.cells import Notation
from gangsched_framework.durations import DURATION, SECOND, duration_of, parse_duration, parse_go_duration
from gangsched_framework.objects import Pool, Queue
from gangsched_framework.testing import make_node, make_pod, make_pod_group, make_pods, make_snapshot
from tests.grove_manifests import from_server, loaded, owned_by, pod
from tests.scheduler.cli.command import gangsched

MINUTE = 60 * SECOND
TEXTS = [("1.5d", 2160), ("1d12h", 2160), ("90min", 90), ("5 d", 7200), ("8H", 480), ("1 hour 30 min", 90)]
FORMS = [*TEXTS, (timedelta(days=1.5), 2160)]
CONFIG = {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration"}

# --- durations --------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(("given", "minutes"), FORMS, ids=str)
def test_the_clock_annotations_and_pools_take_every_form(given, minutes):
    manifest = pod("written", 1)
    manifest["metadata"]["annotations"] = {DURATION: given}
    spec = {"max": 0, "boot": given, "template": {"status": {"allocatable": {"cpu": 1, "pods": 1}}}}
    pool = {"apiVersion": "gangsched.dev/v1alpha1", "kind": "Pool", "metadata": {"name": "p"}, "spec": spec}
    engine = Engine()
    engine.run_until(given)
    engine.advance(given)
    assert engine.now == 2 * minutes * MINUTE
    engine.apply(
        pool, manifest, (make("built").annotation(DURATION, given).obj() for make in (make_pod, make_pod_group))
    )
    annotated = (*engine.cluster.pods.values(), *engine.cluster.groups.values())
    assert [*map(duration_of, annotated), engine.core.world.pools["p"].boot] == [minutes * MINUTE] * 4
    built = Pool("p", NODE, 1, boot=given, scale_down_after=given)
    assert built.boot == built.scale_down_after == minutes * MINUTE


@pytest.mark.parametrize(("given", "minutes"), [FORMS[0], FORMS[-1], (np.timedelta64(90, "m"), 90)], ids=str)
def test_options_and_plugin_arguments_take_them_too(given, minutes):
    config = CONFIG | {"profiles": [{"pluginConfig": [{"name": "Reclaim", "args": {"spareAfter": given}}]}]}
    of_file = Engine(config, policy="drf", plugins=["Reclaim"]).fork().config.profiles[0].args["Reclaim"]["spareAfter"]
    engine = engine_at(
        [pod("p", 1)], given, "1x8gpu", policy="fairshare", plugin_args={"DecayedUsage.halfLife": given}, quiet=True
    )
    of_option = engine.config.profiles[0].args["DecayedUsage"]["halfLife"]
    assert engine.now == parse_duration(of_file) == parse_duration(of_option) == minutes * MINUTE


def test_a_lease_takes_a_duration_of_whole_seconds():
    convert = next(option.type for option in schedule.params if option.name == "lease_seconds")
    assert [repr(convert(given)) for given in (15, "20", "1.5min")] == ["15", "20", "90"]
    for given in ("3.5", "2h", "nan"):
        with pytest.raises(click.BadParameter):
            convert(given)


def test_the_limit_of_bench_is_a_duration_too():
    assert "0.0 is not in the range" in gangsched("bench", "--limit", "0min").stderr


@pytest.mark.parametrize(("text", "minutes"), TEXTS)
def test_a_table_takes_them_but_upstreams_fields_do_not(text, minutes):
    assert Notation().duration(text, None) == minutes * MINUTE
    with pytest.raises(ValueError, match="units h, m"):
        parse_go_duration(text)


def test_a_point_still_groups_thousands_in_a_table_with_decimal_commas():
    notation = Notation()
    assert [notation.duration(text, None) / MINUTE for text in ("0,5 min", "1.500 min")] == [0.5, 1500]


@pytest.mark.parametrize("call", ["advance", "run_until"])
def test_text_for_the_clock_needs_a_unit(call):
    with pytest.raises(GangschedError, match=f"{call}: found '90', .* text with a unit"):
        getattr(Engine(), call)("90")


# --- lists ------------------------------------------------------------------------------------------------------------

NODE = make_node("n").capacity(gpu=8, pods=110).obj()
GROUP, PODS = make_pod_group("a").min_count(2).obj(), make_pods(2, "a").requests(gpu=1).in_group("a").obj()
BOUND = {"default/a-0": "n", "default/a-1": "n"}


def gang():
    return [None, [(GROUP,), chain(PODS)], []]


def test_an_engine_takes_nested_lists():
    engine = loaded(None, [[NODE]])
    assert engine.whatif(add=gang()).document() == engine.whatif(add=[GROUP, *PODS]).document()
    engine.apply(gang())
    engine.run()
    assert engine.bindings == BOUND
    engine.delete(gang())
    assert not engine.cluster.pods
    assert len(make_snapshot([[NODE]], [PODS], [[GROUP]]).nodes) == 1


@pytest.mark.quick(only=["gang"])
@pytest.mark.parametrize(
    "trace", [gang, lambda: iter(gang()), lambda: [{"gangsched_trace": 1}, {"t": 5, "add": gang()}]]
)
def test_a_replay_takes_nested_lists(trace):
    assert replay_trace(trace(), [[NODE], None], queues=[[Queue("q")]], quiet=True).bindings == BOUND


def test_a_nested_generator_serves_several_replays():
    assert ReplayOptions(trace=gang()).trace == [GROUP, *PODS]
    assert by_name(gang(), "trace") == {"<trace 1>": [GROUP, *PODS]}


def test_a_list_of_lists_can_still_be_a_table():
    rows = iter([["submit", "duration", "gpus", "queue"], [0, 5, 1, None], [0, 5, 1, "a"]])
    assert len(replay_trace(rows, "1x8gpu", policy="fifo", quiet=True).whole_jobs) == 2


def test_what_is_no_list_of_objects_is_refused():
    endless = []
    endless.append(endless)
    for given, words in ((None, "a NoneType"), (io.StringIO("a"), "a StringIO"), (endless, "contain itself")):
        with pytest.raises(GangschedError, match=words):
            Engine().apply(given)


def test_a_file_of_only_empty_documents_is_an_empty_list():
    assert not loaded([None]).cluster.pods


def test_the_fixture_refuses_a_lone_none():
    with pytest.raises(GangschedError, match="gangsched_benchmark: found a NoneType"):
        benchmark_engine(object(), None)


@pytest.mark.parametrize("call", ["apply", "delete", "evict", "retry"])
def test_a_controllers_client_refuses_a_lone_none(call):
    class Slips(Controller):
        name = "Slips"

        def reconcile(self, client):
            getattr(client, call)(None)

    with pytest.raises(GangschedError, match=f"{call}: found a NoneType"):
        Engine(plugins=[Slips]).apply(NODE)


# --- the call that was meant ------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("call", "words"),
    [
        (lambda: Engine("drf"), 'policy="drf"'),
        (lambda: Engine("drf.yaml"), "no such file"),
        (lambda: Engine("actions: allocate\ntiers: []"), r"yaml.safe_load\(text\)"),
        (lambda: Engine().apply("apiVersion: v1\nkind: Pod\n" * 500), r"^found YAML .*yaml.safe_load_all\(text\)"),
        (lambda: Engine().delete('{"kind": "Pod"}'), "yaml.safe_load_all"),
        (lambda: Engine().apply("C:/pod.yaml"), "no such file"),
        (lambda: [*map(Engine().run_until, ("2s", "1s"))], r"run\(\) moves the clock.*run_ready"),
    ],
)
def test_an_error_names_the_call_that_was_meant(call, words):
    with pytest.raises(GangschedError, match=words):
        call()


def test_a_file_may_have_the_name_of_a_policy(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "volcano").write_text("actions: allocate\ntiers: [{plugins: [{name: gang}]}]")
    assert Engine("volcano").config.volcano is not None


def test_a_name_of_another_namespace_is_suggested_with_it():
    engine = loaded(pod("web2", 1), from_server(pod("web", 1), namespace="lab", **owned_by("Job", "train", "batch/v1")))
    for call in (engine.explain, engine.finish, engine.delete, engine.evict):
        with pytest.raises(GangschedError, match='did you mean "lab/web"'):
            call("web")
    with pytest.raises(GangschedError, match='did you mean "Job/lab/train"'):
        engine.job_state("train")
