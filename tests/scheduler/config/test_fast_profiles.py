"""A profile of built-in plugins keeps its columns, or else ``config view`` names the cause."""

import json

import pytest
from click.testing import CliRunner

from gangsched import Engine, make_node, make_pod_group, make_pods
from gangsched.cli.config import view
from gangsched.config import default_config
from gangsched.engine.slow_paths import slow_paths
from gangsched_framework.columns import Columns

HEAD = {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration"}
SHAPE = {"shape": [{"utilization": 0, "score": 0}, {"utilization": 100, "score": 10}]}
STRATEGIES = {
    "LeastAllocated": {},
    "MostAllocated": {},
    "RequestedToCapacityRatio": {"requestedToCapacityRatio": SHAPE},
}
PARTNER = {"preFilter": "filter", "filter": "preFilter", "preScore": "score"}
REQUIRED = ("PrioritySort", "DefaultBinder")
(DEFAULT,) = default_config().profiles
PLUGINS_AT = {point: [ref.name for ref in refs] for point, refs in DEFAULT.points.items()}
PLUGINS_AT["multiPoint"] = DEFAULT.plugin_names()
OPTIONAL = [(point, name) for point, names in PLUGINS_AT.items() for name in names if name not in REQUIRED]


def without(name, *points):
    return {"plugins": {point: {"disabled": [{"name": name}]} for point in points}}


def engine_of(profile, **options):
    return Engine(HEAD | {"profiles": [profile]}, on_warning=lambda _: None, **options)


def causes(engine):
    found = slow_paths(engine.core.frameworks["default-scheduler"], engine.registry)
    return [(each.plugin, each.cause) for each in found]


def keeps_columns(engine):
    """Return whether lone pods and gangs get their nodes without any call of a method that columns stand for."""
    nodes = (make_node(f"n{at}").label("rack", f"r{at % 2}") for at in range(6))
    engine.apply(node.capacity(cpu=8, memory="8Gi", pods=110).obj() for node in nodes)
    engine.apply(make_pods(2, "lone").requests(cpu=1).obj())
    for group in (make_pod_group("gang"), make_pod_group("racked").topology("rack")):
        gang = group.min_count(2).obj()
        engine.apply(gang, make_pods(2, gang.name).requests(cpu=2).in_group(gang).obj())
    calls = []

    def counted(method):
        return lambda *args: calls.append(method) or method(*args)

    for plugin in engine.core.frameworks["default-scheduler"].plugins.values():
        for name in ("pre_filter", "filter", "pre_score", "score"):
            if hasattr(plugin, name):
                setattr(plugin, name, counted(getattr(plugin, name)))
    engine.run_ready()
    return not calls and len(engine.bindings) == 6


@pytest.mark.parametrize("kind", STRATEGIES)
def test_each_scoring_strategy_keeps_its_columns(kind):
    strategy = {"type": kind, **STRATEGIES[kind]}
    profile = {"pluginConfig": [{"name": "NodeResourcesFit", "args": {"scoringStrategy": strategy}}]}
    assert keeps_columns(engine_of(profile))
    assert not keeps_columns(engine_of(profile, accelerators=False))
    assert causes(engine_of(profile)) == []


@pytest.mark.quick(only=["preFilter-NodeResourcesFit"])
@pytest.mark.parametrize(("point", "name"), OPTIONAL)
def test_a_disabled_plugin_keeps_the_columns_or_is_named_with_a_cure(point, name):
    engine = engine_of(without(name, point))
    if named := causes(engine):
        assert named == [(name, f"runs at {PARTNER[point]} but not at {point}")]
        assert not keeps_columns(engine)
        engine = engine_of(without(name, point, PARTNER[point]))
    assert causes(engine) == []
    assert keeps_columns(engine)


def test_one_plugin_at_both_points_cures_a_profile_without_scores():
    only_one = {"disabled": [{"name": "*"}], "enabled": [{"name": "NodeResourcesFit"}]}
    engine = engine_of({"plugins": {"preScore": only_one, "score": only_one}})
    assert causes(engine) == []
    assert keeps_columns(engine)


@pytest.mark.parametrize("name", PLUGINS_AT["score"])
def test_one_score_alone_keeps_the_columns(name):
    engine = engine_of({"plugins": {"score": {"disabled": [{"name": "*"}], "enabled": [{"name": name}]}}})
    assert causes(engine) == []
    assert keeps_columns(engine)


def test_a_pre_score_still_runs_if_its_plugin_has_no_score():
    prepared = set()

    class PreparesForOthers:
        name = "PreparesForOthers"

        def filter(self, state, pod, node):
            return None

        def columns(self, pod, table):
            return Columns()

        def pre_score(self, state, pod, nodes):
            prepared.add(pod.key)

    engine = engine_of({}, plugins=[PreparesForOthers])
    assert not keeps_columns(engine)
    assert prepared == set(engine.bindings)


@pytest.mark.parametrize(
    ("profile", "expected"),
    [
        ({"percentageOfNodesToScore": 100}, []),
        ({"percentageOfNodesToScore": 50}, ["sets percentageOfNodesToScore below 100"]),
        ({"percentageOfNodesToScore": 0}, ["sets percentageOfNodesToScore below 100"]),
        (without("*", "score"), ["has no Score plugin"]),
        (without("*", "preScore", "score"), ["has no Score plugin"]),
        (without("NodeAffinity", "filter"), ["runs at preFilter but not at filter"]),
    ],
)
def test_config_view_names_the_cause_and_its_profile(profile, expected, tmp_path):
    profiles = [{"schedulerName": "default-scheduler"}, {"schedulerName": "second", **profile}]
    path = tmp_path / "scheduler.json"
    path.write_text(json.dumps(HEAD | {"profiles": profiles}))
    rows = json.loads(CliRunner().invoke(view, ["-c", str(path), "-o", "json"]).stdout)["slowPaths"]
    assert [(row["profile"], row["cause"]) for row in rows] == [("second", cause) for cause in expected]
