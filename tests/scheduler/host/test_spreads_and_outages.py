"""What a cordon and an outage do to a hard topology spread. The bindings are those of Kubernetes 1.34."""

import pickle
from collections import Counter
from copy import deepcopy

import pytest
from attrs import evolve

from gangsched import Bind, Engine, Scheduler, engine_at, make_node, make_pod, replay_trace, to_manifest
from gangsched.whatif import changes
from gangsched.whatif.namespaces import Namespacing
from gangsched_framework.cordons import CORDON
from gangsched_framework.pod_spec import PodSpec
from gangsched_plugins.backfill.run_times import _may_take
from tests.node_manifests import edit
from tests.scheduler.why.manifests import dumped, node, obj, spread, template

HOST, ZONE = "kubernetes.io/hostname", "topology.kubernetes.io/zone"
HOSTS = [node(name) for name in "abcd"]


def service(replicas, key, selector=None, **policy):
    fields = {"topologySpreadConstraints": [spread(key) | policy], "nodeSelector": selector, "restartPolicy": "Always"}
    each = template(0, meta={"labels": {"app": "x"}}, **fields)
    spec = {"replicas": replicas, "selector": {"matchLabels": {"app": "x"}}, "template": each}
    return obj("apps/v1", "Deployment", "api", spec=spec)


def running(nodes=HOSTS, **policy):
    engine = Engine()
    engine.apply(nodes, service(4, HOST, **policy))
    engine.run()
    return engine


def node_b(engine):
    return engine.cluster.nodes["b"].node


def reloaded(engine, folder):
    engine.save(folder / "engine.json")
    return Engine.load(folder / "engine.json")


@pytest.mark.parametrize("nodes", [HOSTS, list(map(dumped, HOSTS))], ids=["manifests", "dump"])
@pytest.mark.parametrize(("policy", "bound"), [("Honor", 4), ("Ignore", 3)])
def test_a_drained_node_leaves_only_a_spread_that_honours_taints(nodes, policy, bound):
    engine = running(nodes, nodeTaintsPolicy=policy)
    assert [job["bound"] for job in engine.whatif(drain="b").document()["evicted"]] == [bound]
    engine.drain("b")
    engine.run()
    assert len(engine.bindings) == bound


@pytest.mark.parametrize("nodes", [HOSTS, list(map(dumped, HOSTS))], ids=["manifests", "dump"])
@pytest.mark.parametrize("route", ["same", "fork", "checkpoint"])
@pytest.mark.parametrize("way", ["edit", "manifest", "object", "written"])
def test_lifting_a_cordon_lifts_its_taint(nodes, route, way, tmp_path):
    engine = running(nodes)
    engine.apply(edit("b", unschedulable=True))
    assert (node_b(engine).taints, node_b(engine).annotations) == ((CORDON,), {})
    engine = {"same": lambda: engine, "fork": engine.fork, "checkpoint": lambda: reloaded(engine, tmp_path)}[route]()
    opened = evolve(node_b(engine), unschedulable=False)
    engine.apply({"edit": edit("b"), "manifest": nodes[1], "object": opened, "written": to_manifest(opened)}[way])
    assert (node_b(engine).unschedulable, node_b(engine).taints) == (False, ())


@pytest.mark.parametrize("way", ["renamed", "another engine", "deleted", "cordoned again"])
def test_a_node_that_was_read_while_cordoned_opens_wherever_it_is_applied(way):
    engine = running()
    engine.drain("b")
    cordoned = node_b(engine)
    opened = evolve(cordoned, unschedulable=False)
    if way == "renamed":
        opened = evolve(opened, name="e", uid="")
    elif way == "another engine":
        engine = Engine()
    elif way == "deleted":
        engine.delete("node/b")
    else:
        engine.apply(opened)
        engine.apply(cordoned)
    engine.apply(opened)
    assert engine.cluster.nodes[opened.name].node.taints == ()


@pytest.mark.parametrize("route", ["same", "checkpoint"])
@pytest.mark.parametrize("way", ["object", "written", "edit"])
def test_a_cordoned_node_of_one_engine_opens_in_another(route, way, tmp_path):
    engine = running()
    engine.drain("b")
    cordoned = node_b(engine if route == "same" else reloaded(engine, tmp_path))
    opened = evolve(cordoned, unschedulable=False)
    other = Engine()
    if way == "edit":
        other.apply(to_manifest(cordoned))
        assert node_b(other).taints == (CORDON,)
    other.apply({"object": opened, "written": to_manifest(opened), "edit": edit("b")}[way])
    assert (node_b(other).unschedulable, node_b(other).taints) == (False, ())


COPIES = {
    "same": node_b,
    "deep copy": lambda engine: deepcopy(node_b(engine)),
    "pickled node": lambda engine: pickle.loads(pickle.dumps(node_b(engine))),
    "pickled engine": lambda engine: node_b(pickle.loads(pickle.dumps(engine))),
}


@pytest.mark.parametrize("way", COPIES)
def test_a_node_that_a_program_uncordons_opens_without_an_engine(way):
    engine = running()
    engine.drain("b")
    opened = evolve(COPIES[way](engine), unschedulable=False)
    assert opened.taints == ()

    core = Scheduler.from_config(engine.config)
    core.add(opened)
    core.add(make_pod("p").obj())
    assert [each.node for each in core.step().decisions if isinstance(each, Bind)] == ["b"]
    replay = replay_trace([{"submit": 0, "duration": 100, "gpus": 1}], [opened], policy="fifo", quiet=True)
    assert (replay.summary["path"], replay.whole_jobs[0]["wait"]) == ("job-level", 0)


def test_an_equal_taint_of_the_owner_outlasts_a_copy_and_a_cordon():
    own = make_node("b").taint(CORDON.key).unschedulable().obj()
    assert evolve(pickle.loads(pickle.dumps(own)), unschedulable=False).taints == (CORDON,)


def add_as_whatif(engine, manifest):
    unchanged = engine.fork()
    namespacing = Namespacing(unchanged, given=None, of_context=None)
    changes.add(engine, [manifest], namespacing, finished=None, unchanged=unchanged)


@pytest.mark.parametrize("way", ["copy", "object"])
def test_uncordoning_a_dumped_node_lifts_the_taint_of_its_node_controller(way):
    taints = [{"key": "team", "effect": "PreferNoSchedule"}, {"key": CORDON.key, "effect": "NoSchedule"}]
    engine = running([dumped(node("b", unschedulable=True, taints=taints))])
    if way == "copy":
        add_as_whatif(engine, dumped(node("b", unschedulable=False, taints=taints)))
    else:
        engine.apply(evolve(node_b(engine), unschedulable=False))
    engine.run()
    assert ([taint.key for taint in node_b(engine).taints], len(engine.bindings)) == (["team"], 4)


def test_a_watch_shows_by_itself_when_the_taint_of_a_cordon_goes():
    taints = [{"key": CORDON.key, "effect": "NoSchedule"}]
    engine = running([dumped(node("b", unschedulable=True, taints=taints))])
    engine.apply({"type": "MODIFIED", "object": dumped(node("b", taints=taints))})
    assert node_b(engine).taints == (CORDON,)


def test_a_cordons_taint_that_the_node_came_with_is_written_out(tmp_path):
    taints = [{"key": CORDON.key, "effect": "NoSchedule"}]
    engine = running([node("a"), node("b", unschedulable=True, taints=taints)])
    engine.drain("a")
    assert to_manifest(node_b(reloaded(engine, tmp_path)))["spec"]["taints"] == taints


def test_a_taint_that_a_manifest_states_stays_without_a_cordon():
    engine = Engine()
    engine.apply(node("b", taints=[{"key": CORDON.key, "effect": "NoSchedule"}]))
    assert node_b(engine).taints == (CORDON,)


def test_a_node_that_a_server_reports_stays_as_it_is_but_a_copy_in_whatif_gets_the_taint():
    cordoned = dumped(node("b", unschedulable=True))
    engine = running(list(map(dumped, HOSTS)), nodeTaintsPolicy="Honor")
    trial = engine.fork()
    engine.apply({"type": "MODIFIED", "object": cordoned})
    assert node_b(engine).taints == ()
    add_as_whatif(trial, cordoned)
    assert node_b(trial).taints == (CORDON,)


def test_an_engine_without_controllers_adds_no_taint():
    engine = running()
    engine.host.controllers.enabled = False
    engine.apply(edit("b", unschedulable=True))
    assert node_b(engine).taints == ()


def test_a_drained_node_still_counts_for_the_commonest_kind():
    engine = Engine()
    engine.apply(node("a", 2), node("b", 4), node("c", 4))
    engine.drain("b")
    changes.add_nodes(engine, "1")
    assert engine.cluster.nodes["b-new-1"].node.taints == ()


def test_backfill_still_plans_with_a_slow_node_that_is_cordoned():
    engine = running()
    engine.drain("b")
    assert _may_take(node_b(engine), PodSpec())


def test_backfill_does_not_plan_with_a_node_that_is_cordoned_in_a_dump():
    engine = running(list(map(dumped, HOSTS)))
    engine.api_server.cordon_for_maintenance("b", is_on=True)
    assert _may_take(node_b(engine), PodSpec())
    engine = running([dumped(node("b", unschedulable=True, taints=[{"key": CORDON.key, "effect": "NoSchedule"}]))])
    assert not _may_take(node_b(engine), PodSpec())


ZONES = [node(name, labels={ZONE: name[0], "tier": str(name[0] == "c")}) for name in ("a1", "b1", "c1", "c2")]


def in_outage(folder, workload, rows, time="1h", events=()):
    (folder / "outage.csv").write_text("\n".join(["node,cordon,down,up", *rows]))
    trace = [{"gangsched_trace": 1}, {"t": 0, "add": [*ZONES, workload]}, *events]
    return engine_at(trace, time, failures=str(folder / "outage.csv"), quiet=True)


ZONE_C = ["c1,,10m,5h", "c2,,10m,5h"]


def test_maintenance_taints_a_node_until_its_end(tmp_path):
    def taints(time):
        return in_outage(tmp_path, service(1, ZONE), ["a1,10m,2h,3h"], time).cluster.nodes["a1"].node.taints

    assert (taints("1h"), taints("4h")) == ((CORDON,), ())


def without_zone_c(workload, *, accelerators, failed=("c1", "c2")):
    engine = Engine(accelerators=accelerators)
    engine.apply(ZONES, workload)
    engine.run()
    for name in failed:
        engine.api_server.fail_node(engine.core.node(name))
    engine.run()
    return engine


def by_zone(engine):
    return Counter(name[0] for name in engine.bindings.values())


@pytest.mark.parametrize("accelerators", [True, False])
def test_a_zone_that_is_down_keeps_its_replicas_waiting_until_the_repair(accelerators, tmp_path):
    engine = without_zone_c(service(6, ZONE), accelerators=accelerators)
    for each in (engine.fork(), reloaded(engine, tmp_path), engine):
        each.apply(service(7, ZONE))  # the new replica is tried in each of them
        each.run()
        assert by_zone(each) == {"a": 2, "b": 2}
        each.api_server.repair_node("c1")
        each.run()
        assert sorted(by_zone(each).values()) == [2, 2, 3]


@pytest.mark.parametrize("accelerators", [True, False])
@pytest.mark.parametrize(
    ("workload", "failed"),
    [
        (service(6, ZONE), ["c1"]),
        (service(6, ZONE, nodeTaintsPolicy="Honor"), ["c1", "c2"]),
        (service(6, ZONE, whenUnsatisfiable="ScheduleAnyway"), ["c1", "c2"]),
        (service(6, ZONE, {"tier": "False"}), ["c1", "c2"]),
    ],
    ids=["a node is left", "honours taints", "soft", "never counted"],
)
def test_an_outage_holds_no_replica_up_if_no_counted_zone_is_lost(workload, failed, accelerators):
    assert len(without_zone_c(workload, accelerators=accelerators, failed=failed).bindings) == 6


def test_a_replays_outage_keeps_the_zone_in_the_spread(tmp_path):
    assert by_zone(in_outage(tmp_path, service(6, ZONE), ZONE_C)) == {"a": 2, "b": 2}


def test_deleting_the_failed_nodes_takes_their_zone_out_of_the_spread(tmp_path):
    deletions = [{"t": "20m", "delete": f"node/{name}"} for name in ("c1", "c2")]
    assert by_zone(in_outage(tmp_path, service(6, ZONE), ZONE_C, "21m", events=deletions)) == {"a": 3, "b": 3}
