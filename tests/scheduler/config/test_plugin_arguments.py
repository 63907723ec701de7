"""``plugin_args`` and ``--plugin-arg``, and how a study varies them."""

import json

import pytest

from gangsched import Engine, GangschedError, ReplayOptions, replay_trace
from gangsched.controllers import Controller
from gangsched.experiments.running.policies import named_policies
from gangsched.experiments.running.varied_arguments import idle_arguments
from tests.scheduler.cli.command import gangsched, gangsched_json

KUBE = {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration"}
SIGNED = "class Signed:\n    def __init__(self, sign=1):\n        self.sign = sign\n\n"
SIGNED += "    def sort_key(self, job):\n        return (self.sign * job.duration,)\n"
JOBS = "name,submit,duration,gpus\nfirst,0,10,8\nlong,1,100,8\nshort,2,10,8\n"


class Mine:
    def __init__(self, args, handle):
        self.args = args

    def score(self, state, pod, node):
        return 0


class Reaper(Controller):
    def __init__(self, limit=1):
        self.limit = limit

    def holds(self, pod):
        return f"the limit is {self.limit}"


class InSession:
    def __init__(self, weight=1):
        self.weight = weight

    def on_session_open(self, session):
        pass


def args_of(engine, name="Mine"):
    return engine.core.frameworks["default-scheduler"].plugins[name].args


@pytest.mark.parametrize(
    ("text", "value"),
    [("3600", 3600), ("0.5", 0.5), ("24h", "24h"), ("true", True), ("False", False), ('"1"', "1"), ("[1,2]", [1, 2])],
)
def test_a_value_is_json_or_else_text(text, value):
    assert args_of(Engine(plugins=[Mine], plugin_args=f"Mine.x={text}")) == {"x": value}


@pytest.mark.parametrize("given", [{"Mine.x": "a,b"}, {"Mine": {"x": "a,b"}}, ["Mine.x=1", 'Mine.x="a,b"']])
def test_an_argument_joins_those_of_the_configuration_and_reaches_a_fork(given):
    config = KUBE | {"profiles": [{"pluginConfig": [{"name": "Mine", "args": {"x": 0, "y": 2}}]}]}
    assert args_of(Engine(config, plugins=[Mine], plugin_args=given).fork()) == {"x": "a,b", "y": 2}


def test_a_controller_takes_keywords_also_after_a_checkpoint(tmp_path):
    engine = Engine(plugins=[Reaper], plugin_args={"Reaper.limit": 7})
    engine.save(tmp_path / "engine")
    loaded = Engine.load(tmp_path / "engine", plugins=[Reaper])
    spec = {"containers": [{"name": "c", "image": "app"}]}
    loaded.apply({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "p"}, "spec": spec})
    assert "the limit is 7" in loaded.why("p").summary


def test_a_session_plugin_takes_arguments():
    engine = Engine(plugins=[InSession], plugin_args="InSession.weight=3")
    assert engine.core.volcano.plugins.by_name["InSession"].weight == 3


def test_config_view_shows_the_argument_of_a_preset():
    shown = gangsched("config", "view", "--policy", "fairshare", "--plugin-arg", "DecayedUsage.halfLife=24h").stdout
    assert "halfLife" in shown
    assert "24h" in shown


@pytest.mark.parametrize(
    ("given", "message"),
    [
        ("limit=3", "expected PLUGIN.NAME=VALUE"),
        (7, "expected PLUGIN.NAME=VALUE"),
        ("Reapr.limit=3", 'no plugin named "Reapr" is enabled; did you mean "Reaper"'),
        ("EasyBackfill.shortestFirst=true", "enable it with --plugin, --policy or a configuration"),
        ("Reaper.limt=3", 'no argument "limt"; did you mean "limit"'),
        ("Reaper.limit=1,2", "only the compare and sweep commands take"),
        ("Reaper.limit=[1,", "is not valid JSON"),
        ({"Reaper.limit": object()}, "give a JSON value"),
        ("DecayedUsage.halfLive=1h", "halfLife"),
        ("DecayedUsage.halfLife=soon", "DecayedUsage.halfLife: Invalid value"),
        ("NodeName.x=1", "NodeName takes no arguments"),
    ],
)
def test_a_bad_argument_is_refused_with_its_fix(given, message):
    with pytest.raises(GangschedError, match=message):
        Engine(policy="fairshare", plugins=[Reaper], plugin_args=given)


def test_an_instance_takes_no_argument():
    with pytest.raises(GangschedError, match="pass its class"):
        Engine(plugins=[Reaper()], plugin_args="Reaper.limit=2")


# --- studies ----------------------------------------------------------------------------------------------------------


@pytest.fixture
def study(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "signed.py").write_text(SIGNED)
    (tmp_path / "jobs.csv").write_text(JOBS)
    return "jobs.csv", "--nodes", "1x8gpu"


@pytest.mark.parametrize(("sign", "start"), [(1, 10), (-1, 110)])
def test_a_replay_passes_the_argument_on_and_records_it(study, tmp_path, sign, start):
    options = {"policy": "fifo", "plugins": ["signed.py:Signed"], "plugin_args": {"Signed.sign": sign}}
    replay = replay_trace("jobs.csv", "1x8gpu", out="run", quiet=True, **options)
    assert {job["name"]: job["placed"] for job in replay.jobs}["short"] == start
    assert json.loads((tmp_path / "run/run.json").read_text())["options"]["plugin_args"] == [f"Signed.sign={sign}"]


@pytest.mark.parametrize(
    ("policy", "common"),
    [("fifo+signed.py:Signed+Signed.sign=1,-1", ()), ("fifo+signed.py:Signed", "Signed.sign=1,-1")],
)
def test_each_value_is_a_policy_and_the_baseline_runs_once(study, policy, common):
    named = named_policies(["fifo", policy], ReplayOptions(plugin_args=common))
    assert {name: options.plugin_args for name, options in named.items()} == {
        "fifo": (),
        "fifo+signed.py:Signed+Signed.sign=1": ("Signed.sign=1",),
        "fifo+signed.py:Signed+Signed.sign=-1": ("Signed.sign=-1",),
    }


def test_the_argument_of_a_policy_overrides_the_common_one():
    policies = ["fairshare", "fairshare+DecayedUsage.halfLife=1h"]
    named = named_policies(policies, ReplayOptions(plugin_args="DecayedUsage.halfLife=2h"))
    assert [options.plugin_args[0][-2:] for options in named.values()] == ["2h", "1h"]


def test_compare_varies_an_argument(study):
    varied = "--policy", "fifo", "--plugin", "signed.py:Signed", "--plugin-arg", "Signed.sign=1,-1"
    runs = gangsched_json("compare", *study, *varied, "-j", "1")["runs"]
    assert len({json.dumps(run).partition("decisions_hash")[2][:40] for run in runs}) == 2


def test_an_argument_is_idle_if_its_values_act_alike_under_all_other_settings():
    runs = [(f"fifo+P.a={a}+P.b={b}+P.c=0", "", f"hash of {a}") for a in (1, 2) for b in (1, 2)]
    assert [text.split()[3] for text in idle_arguments([*runs, ("fifo+P.a=1+P.b=3+P.c=0", "", None)])] == ["P.b"]
    at_high_load = [(f"fifo+P.a=1+P.b={b}+P.c=0", "high", f"hash of {b}") for b in (1, 2)]
    assert idle_arguments([*runs, *at_high_load]) == []


@pytest.mark.usefixtures("sweeps_without_workers")
@pytest.mark.quick(every=3)
@pytest.mark.parametrize("command", ["compare", "sweep"])
@pytest.mark.parametrize(("values", "is_idle"), [("1,2", True), ("1,-1", False)])
def test_a_study_warns_of_an_argument_that_changes_nothing(study, command, values, is_idle):
    varied = "--policy", "fifo+signed.py:Signed", "--plugin-arg", f"Signed.sign={values}"
    result = gangsched(command, *study, *varied, "-j", "1", "-o", "json")
    for told in (result.stderr, " ".join(json.loads(result.stdout)["warnings"])):
        assert ("every value of Signed.sign gave the same decisions" in told) == is_idle


def test_an_argument_that_no_policy_takes_is_an_error(study):
    result = gangsched("compare", *study, "--policy", "fifo", "--policy", "sjf", "--plugin-arg", "Signed.sign=1")
    assert result.exit_code == 2
    assert 'no plugin named "Signed" is enabled' in result.stderr
