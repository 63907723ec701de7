"""A plugin reads objects of its own kinds by every route, and hears of their changes."""

import copy
import json
import pickle

import pytest
import yaml

from gangsched import Engine, GangschedError, replay_trace
from gangsched.manifests.dumps.snapshots import plural_of
from gangsched_framework.api import (
    Action,
    ClusterEvent,
    ClusterEventWithHint,
    Columns,
    CustomKind,
    Hint,
    Node,
    Pod,
    PriorityClass,
    Resource,
    filter_by_class,
    parse_resources,
    unresolvable,
)
from gangsched_framework.testing import make_node, make_pod, make_pod_group

BAN = CustomKind(
    "example.com/v1", "Ban", namespaced=False, validate=lambda ban: parse_resources(ban.spec.get("above"), "spec.above")
)


def ban(node, **spec):
    return {"apiVersion": "example.com/v1", "kind": "Ban", "metadata": {"name": node}, "spec": spec}


class Bans:
    """Keeps pods off each node that has a Ban of its name."""

    custom_kinds = (BAN,)

    def __init__(self, args, handle):
        self.handle, self.bans = handle, handle.lister(BAN)

    def filter(self, state, pod, node):
        if self.bans.get(node.name):
            return unresolvable("banned")

    def events_to_register(self):
        return [ClusterEventWithHint(ClusterEvent(BAN, Action.DELETE))]

    def export_state(self):
        return None

    def restore_state(self, state):
        pass


class CachedBans(Bans):
    locality = "node"

    def sign_pod(self, pod):
        return ()


class ColumnarBans(Bans):
    locality = "node"

    def columns(self, pod, table):
        def verdict(node):
            return unresolvable("banned") if self.bans.get(node.name) else None

        return Columns(filter=filter_by_class(table.classes.by_labels(("name",)), verdict))


def node(name):
    return make_node(name).label("name", name).capacity(cpu=4, gpu=8, pods=110).obj()


def cluster(*objects, plugin=Bans):
    engine = Engine(plugins=[plugin])
    engine.apply(node("a"), node("b"), *objects)
    return engine


def plugin_of(engine, name="Bans"):
    return engine.core.frameworks["default-scheduler"].plugins[name]


def test_a_declared_kind_is_kept_without_a_warning():
    engine = cluster(ban("a"), make_pod("p").obj())
    engine.run()
    assert engine.bindings == {"default/p": "b"}
    assert engine.warnings == []
    assert engine.decoder.skipped == {}


@pytest.mark.parametrize("plugin", [Bans, CachedBans, ColumnarBans])
def test_a_change_invalidates_what_the_accelerators_have_cached(plugin):
    first = make_pod("first").obj()
    engine = cluster(ban("a"), first, plugin=plugin)
    engine.run()
    engine.delete(ban("a"))
    engine.apply(ban("b"), make_pod("second").obj())
    engine.run()
    assert engine.bindings == {"default/first": "b", "default/second": "a"}


@pytest.mark.parametrize("retry", ["backoff", "on-release"])
@pytest.mark.parametrize("target", [ban("a"), "ban/a", "bans.example.com/a"])
def test_a_registered_event_retries_the_pod_at_once(retry, target):
    engine = Engine(plugins=[Bans], retry=retry)
    engine.apply(node("a"), ban("a"), make_pod("p").obj())
    engine.run_ready()
    engine.apply(ban("other"))
    assert engine.run_ready() == []
    engine.delete(target)
    engine.run_ready()
    assert engine.bindings == {"default/p": "a"}


def test_a_hint_gets_the_old_and_the_new_object():
    seen = []

    class Watching(Bans):
        def events_to_register(self):
            def hint(pod, old, new):
                seen.append((pod.name, old.spec["note"], new.spec["note"]))
                return Hint.SKIP

            return [ClusterEventWithHint(ClusterEvent(BAN, Action.UPDATE), hint)]

    engine = cluster(ban("a", note=1), ban("b"), make_pod("p").obj(), plugin=Watching)
    engine.run_ready()
    engine.apply(ban("a", note=2))
    engine.apply(ban("a", note=2))
    assert seen == [("p", 1, 2)]


def test_a_plugin_without_events_is_retried_after_a_change_of_its_own_kind():
    class Silent:
        custom_kinds = (BAN,)
        __init__, filter = Bans.__init__, Bans.filter

    engine = cluster(ban("a"), ban("b"), make_pod("p").obj(), plugin=Silent)
    engine.run_ready()
    engine.delete("ban/b")
    engine.run_ready()
    assert engine.bindings == {"default/p": "b"}


def test_a_registered_wildcard_matches_every_resource():
    class Anything(Bans):
        def events_to_register(self):
            return [ClusterEventWithHint(ClusterEvent(Resource.WILDCARD, Action.DELETE))]

    engine = cluster(ban("a"), ban("b"), make_pod("p").obj(), plugin=Anything)
    engine.run_ready()
    engine.delete("ban/b")
    engine.run_ready()
    assert engine.bindings == {"default/p": "b"}


def test_objects_are_read_only_and_apart_from_the_users_dict():
    given = ban("a", zones=[{"name": "z"}])
    engine = cluster(given)
    given["spec"]["zones"].clear()
    stored = plugin_of(engine).bans.get("a")
    assert stored.spec["zones"] == ({"name": "z"},)
    with pytest.raises(TypeError, match="read-only"):
        stored.spec["zones"][0]["name"] = "other"


def saved_and_loaded(engine, folder):
    engine.save(folder / "checkpoint")
    return Engine.load(folder / "checkpoint", plugins=[Bans])


@pytest.mark.quick(only=["<lambda>0"])
@pytest.mark.parametrize(
    "copied",
    [
        lambda e, _: e.fork(),
        lambda e, _: copy.deepcopy(e),
        lambda e, _: pickle.loads(pickle.dumps(e)),
        saved_and_loaded,
    ],
)
def test_a_copy_has_the_objects_and_reads_more(copied, tmp_path):
    engine = cluster(ban("a", zones=[{"name": "z"}]))
    other = copied(engine, tmp_path)
    assert plugin_of(other).bans.get("a") == plugin_of(engine).bans.get("a")
    other.apply(ban("b"), make_pod("p").obj())
    other.run()
    assert other.bindings == {}
    assert plugin_of(engine).bans.get("b") is None


def test_a_trace_adds_and_deletes_them(tmp_path):
    pod = {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": "p"},
        "spec": {"containers": [{"name": "c", "image": "i"}]},
    }
    lines = [
        {"gangsched_trace": 1},
        {"t": 0, "add": ban("node-1")},
        {"t": 1, "add": pod},
        {"t": 20, "update": ban("node-1", note=1)},
        {"t": 50, "delete": {"kind": "Ban", "name": "node-1"}},
    ]
    (tmp_path / "trace.jsonl").write_text("\n".join(map(json.dumps, lines)))
    notes = []
    replay = replay_trace(tmp_path / "trace.jsonl", "1x8gpu", plugins=[Bans], on_note=notes.append)
    assert [job["placed"] for job in replay.jobs] == [50]
    assert not [note for note in notes if "Ban/" in note]


@pytest.mark.quick(only=["kueue"])
@pytest.mark.parametrize("policy", ["kube", "fifo", "kueue"])
def test_a_table_takes_them_from_queues(policy, tmp_path):
    (tmp_path / "bans.yaml").write_text(yaml.safe_dump(ban("node-1")))
    jobs = [{"name": "train", "submit": 0, "duration": 60, "gpus": 8}]
    replay = replay_trace(jobs, "2x8gpu", policy=policy, plugins=[Bans], queues=tmp_path / "bans.yaml")
    assert list(replay.bindings.values()) == ["node-2"]


@pytest.mark.parametrize(
    "manifest, words",
    [
        (ban("a", above={"cpu": "lots"}), r"bans.yaml:\d+: Ban/a: spec.above.cpu: found 'lots'"),
        (ban("a") | {"spec": [1]}, "spec: found a list"),
        (ban("a") | {"apiVersion": "example.com/v2"}, "apiVersion: .*example.com/v1"),
        (ban("a", deep=json.loads("[" * 40 + "]" * 40)), "more than 32 levels"),
    ],
)
def test_a_bad_object_is_refused_with_its_place(manifest, words, tmp_path):
    (tmp_path / "bans.yaml").write_text(yaml.safe_dump(manifest))
    with pytest.raises(GangschedError, match=words):
        cluster(tmp_path / "bans.yaml")


@pytest.mark.parametrize(
    "kinds, words",
    [
        ((), "Ban is not declared"),
        (BAN, "must be a list of CustomKind"),
        ((BAN, CustomKind("example.com/v1", "Queue")), "reads a kind named Queue itself"),
        ((BAN, CustomKind("example.com/v2", "Ban")), "two values of apiVersion"),
    ],
)
def test_a_bad_declaration_is_refused(kinds, words):
    with pytest.raises(GangschedError, match=words):
        Engine(plugins=[type("Bad", (Bans,), {"custom_kinds": kinds})])


def test_a_core_kind_cannot_be_declared():
    with pytest.raises(GangschedError, match="custom resource"):
        CustomKind("v1", "Secret")


def test_listers_show_pods_nodes_and_priority_classes():
    gold = {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "value": 9}
    engine = cluster(gold | {"metadata": {"name": "gold", "annotations": {"a": "b"}}}, make_pod("p").obj())
    handle = plugin_of(engine).handle
    pods = handle.lister(Pod)
    assert [pod.name for pod in pods.all()] == ["p"]
    engine.run()
    assert pods.get("default/p").node_name == "a"
    assert handle.lister(Node).get("b").name == "b"
    assert handle.lister(PriorityClass).get("gold").annotations == {"a": "b"}


def test_quantities_are_parsed_in_the_schedulers_units():
    parsed = parse_resources({"cpu": 0.5, "memory": "1Ki", "nvidia.com/gpu": "2"})
    assert (parsed.get("cpu"), parsed.get("memory"), parsed.get("nvidia.com/gpu")) == (500, 1024, 2)


@pytest.mark.parametrize(
    "kind, plural",
    [("Ban", "bans"), ("NodeResourceTopology", "noderesourcetopologies"), ("Key", "keys"), ("Class", "classes")],
)
def test_a_cluster_is_asked_for_the_regular_plural(kind, plural):
    assert plural_of(CustomKind("example.com/v1", kind)) == plural
    assert plural_of(CustomKind("example.com/v1", kind, plural="given")) == "given"


# --- a queue order that reads a kind ----------------------------------------------------------------------------------


class BannedLast:
    """Puts each job that has a Ban of its name behind the others."""

    custom_kinds = (BAN,)
    stable_key = True

    def __init__(self, args, handle):
        self.bans = handle.lister(BAN)

    def sort_key(self, job):
        return (int(self.bans.get(job.pods[0].name) is not None), job.sequence)


@pytest.mark.quick(only=["False-kube", "True-fifo"])
@pytest.mark.parametrize("policy", ["kube", "fifo"])
@pytest.mark.parametrize("forked", [False, True])
def test_the_queue_is_sorted_again_when_an_object_changes(policy, forked):
    engine = Engine(plugins=[BannedLast], policy=policy)
    engine.apply(make_node("n").capacity(pods=9).obj(), ban("a"), *(make_pod(name).obj() for name in "abc"))
    engine = engine.fork() if forked else engine
    engine.apply(ban("b"))
    engine.delete("ban/a")
    engine.run()
    assert list(engine.bindings) == ["default/a", "default/c", "default/b"]


@pytest.mark.parametrize("idle", [False, True])
def test_gangs_whose_retries_are_skipped_follow_the_new_order_too(idle):
    engine = Engine(plugins=[BannedLast], idle=idle)
    engine.apply(make_node("n").capacity(gpu=1, pods=9).obj(), make_pod("old").requests(gpu=1).node("n").obj())
    engine.apply(ban("a"))
    for name in "ab":
        engine.apply(make_pod_group(name).min_count(1).obj(), make_pod(name).requests(gpu=1).in_group(name).obj())
    engine.run_until(100 * 10**9)
    engine.delete("ban/a", "pod/old")
    engine.run_until(200 * 10**9)
    assert list(engine.bindings) == ["default/a"]
