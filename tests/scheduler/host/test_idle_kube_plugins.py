"""A warning names kube-scheduler's plugins where Kueue or Volcano's sessions decide in their place."""

import pytest

from gangsched import Engine, replay_trace
from gangsched_framework.testing import make_node, make_pod
from tests.scheduler.cli.command import gangsched
from tests.scheduler.why.manifests import conf

pytestmark = pytest.mark.filterwarnings("error::gangsched.GangschedWarning")

BEHIND_KUEUE = "applies only to jobs that Kueue has already admitted"
IN_SESSIONS = "the arguments of NodeResourcesFit have no effect"
BY_LENGTH = [
    {"name": "long", "submit": 0, "duration": 400, "gpus": 8},
    {"name": "medium", "submit": 1, "duration": 100, "gpus": 8},
    {"name": "short", "submit": 2, "duration": 10, "gpus": 8},
]
SMALL = {"duration": 600, "gpus": 2, "cpus": 8, "memory": "64Gi"}
BY_SIZE = [
    SMALL | {"name": "small-1", "submit": 0},
    SMALL | {"name": "small-2", "submit": 10},
    {"name": "large", "submit": 60, "duration": 600, "gpus": 8},
]
PACKING = {"scoringStrategy": {"type": "MostAllocated", "resources": [{"name": "nvidia.com/gpu", "weight": 1}]}}
PACKING_FILE = {
    "apiVersion": "kubescheduler.config.k8s.io/v1",
    "kind": "KubeSchedulerConfiguration",
    "profiles": [{"pluginConfig": [{"name": "NodeResourcesFit", "args": PACKING}]}],
}


def replayed(rows, nodes, **options):
    replay = replay_trace(rows, nodes, quiet=True, **options)
    return {job["name"]: job["placed"] for job in replay.whole_jobs}, " ".join(replay.summary.get("warnings", ()))


@pytest.mark.parametrize("policy", ["kueue", "kueue-topology"])
@pytest.mark.parametrize("plugin", ["DurationSort", "EasyBackfill", "DRF"])
def test_an_engine_names_a_sort_or_backfill_plugin_behind_kueue(plugin, policy):
    assert f"({plugin}) {BEHIND_KUEUE}" in str(Engine(policy=policy, plugins=[plugin], retry="on-release").warnings)
    assert BEHIND_KUEUE not in str(Engine(policy=policy).warnings)


def test_the_sort_acts_under_a_policy_without_kueue():
    starts, warnings = replayed(BY_LENGTH, "1x8gpu", policy="kueue", plugins=["DurationSort"], retry="on-release")
    assert BEHIND_KUEUE in warnings
    assert starts["medium"] < starts["short"]
    starts, warnings = replayed(BY_LENGTH, "1x8gpu", policy="kube", plugins=["DurationSort"], retry="on-release")
    assert not warnings
    assert starts["short"] < starts["medium"]


@pytest.mark.filterwarnings("default::gangsched.GangschedWarning")
def test_a_users_sort_behind_kueue_is_named_once(recwarn):
    class Mine:
        def sort_key(self, job):
            return 0

    assert str(Engine(policy="kueue", plugins=[Mine]).warnings).count("Mine") == 1


def test_a_command_warns_on_stderr(tmp_path):
    (table := tmp_path / "jobs.csv").write_text("submit,duration,gpus\n0,60,8\n")
    result = gangsched("replay", str(table), "--nodes", "1x8gpu", "--policy", "kueue", "--plugin", "DurationSort")
    assert " ".join(result.stderr.split()).count(BEHIND_KUEUE) == 1


@pytest.mark.parametrize("stated", [{"config": PACKING_FILE}, {"plugin_args": {"NodeResourcesFit": PACKING}}])
def test_stated_arguments_are_named_only_if_sessions_schedule_every_pod(stated):
    engine = Engine(**stated)
    engine.apply(make_node("n").obj(), make_pod("a").scheduler("volcano").obj())
    assert IN_SESSIONS in str(engine.warnings)
    engine.apply(make_pod("b").obj())
    assert IN_SESSIONS not in str(engine.warnings)


def test_packing_acts_under_kube_and_in_volcanos_own_configuration():
    assert replayed(BY_SIZE, "2x8gpu", policy="volcano")[1] == ""
    starts, warnings = replayed(BY_SIZE, "2x8gpu", policy="volcano", config=[PACKING_FILE, conf()])  # no binpack
    assert IN_SESSIONS in warnings
    assert starts["large"] >= 600

    binpack = {"name": "binpack", "arguments": {"binpack.resources": "nvidia.com/gpu"}}
    sessions = {"actions": "enqueue, allocate", "tiers": [{"plugins": [{"name": "gang"}, binpack]}]}
    for policy, config in (("kube", PACKING_FILE), ("volcano", sessions)):
        starts, warnings = replayed(BY_SIZE, "2x8gpu", policy=policy, config=config)
        assert not warnings
        assert starts["large"] <= 61
