"""An answer names what distorts a share, and what a queue deserves has one owner."""

from datetime import timedelta
from math import inf

import pytest
from attrs import evolve

from gangsched import Engine, replay_trace, to_manifest
from gangsched.host import warning_log
from gangsched_framework.objects import Queue
from gangsched_framework.testing import make_node, make_pod, make_queue
from tests.plugins.queue_sort.elastic import GPU, composite, gang, node, play, queue, sorted_by
from tests.plugins.reclaim.borrowers import running, with_pods
from tests.pool_manifests import pool

FULL = [node("n0", 8), queue("a"), queue("b"), *gang("a", "a", 16, 1), *gang("b", "b", 16, 1)]
SPARE = make_node("spare").capacity(gpu=8, cpu=64, pods=110)
FOREIGN = make_pod("foreign").scheduler("other").node("spare")


def warnings_of(*objects, policy="proportion", **options):
    return "\n".join(play(objects, policy=policy, **options)[0].warnings)


@pytest.mark.parametrize(
    ("objects", "text"),
    [
        ([evolve(SPARE.obj(), unschedulable=True)], "node spare is cordoned"),
        ([SPARE.taint("node.kubernetes.io/not-ready").obj()], "node spare is not ready"),
        ([SPARE.obj(), FOREIGN.requests(gpu=8).obj()], "node spare runs large pods of another scheduler"),
        ([queue("c"), *gang("c", "c", 9, 9)], "podgroup/default/c would not fit even the empty cluster"),
        (
            [evolve(queue("c"), state="Closed"), *gang("c", "c", 1, 1)],
            "podgroup/default/c waits in a queue that is not",
        ),
        ([queue("c"), *with_pods(gang("c", "c", 1, 1), scheduling_gates=("x",))], "podgroup/default/c has scheduling"),
        ([queue("c"), *gang("c", "c", 2, 3)], "podgroup/default/c has too few pods"),
        (
            [queue("c", capability=2), *gang("c", "c", 3, 3)],
            "podgroup/default/c needs more than its queue's capability",
        ),
        ([node("n1", 8, "r1"), queue("c"), *gang("c", "c", 9, 9, in_rack=True)], "podgroup/default/c would not fit"),
        ([queue("c"), *running(gang("c", "c", 1, 1), "n0"), *gang("c", "c", 2, 1, gpu=9)[2:]], "the waiting part of"),
    ],
    ids=["cordoned", "not ready", "foreign", "large", "closed", "gated", "few pods", "capability", "rack", "running"],
)
def test_proportion_names_a_node_or_a_job_that_takes_a_share_in_vain(objects, text):
    assert text in warnings_of(*FULL, *objects)
    assert text not in warnings_of(*FULL, *objects, policy="drf")


@pytest.mark.parametrize("cpus", [0, 2])
def test_a_capability_of_0_is_named_if_the_job_claims_another_resource(cpus):
    text = warnings_of(*FULL, queue("c", capability=0), *gang("c", "c", 1, 1, gpu=1, cpu=cpus))
    assert ("needs more than its queue's capability" in text) == bool(cpus)


@pytest.mark.parametrize("full_engine", [False, True])
def test_a_replay_names_the_job_that_claims_cpus_despite_a_capability_of_0(full_engine):
    def outcome(*rows):
        jobs = [{"queue": name, "submit": 0, "duration": 100, "gpus": 1, "cpus": cpus} for name, cpus in rows]
        queues = [queue("a", capability=0), queue("b")]
        run = replay_trace(jobs, "1x8gpu", policy="proportion", queues=queues, full_engine=full_engine)
        return run.whole_jobs[-1]["placed"], "capability of 0" in str(run.summary.get("warnings"))

    others = [("b", 30)] * 3  # a loan lets only the second pass half of the node's 96 CPUs
    assert outcome(("a", 60), *others) == (100, True)
    assert outcome(("a", 0), *others) == outcome(*others) == (0, False)


@pytest.mark.parametrize("plugins", [[], ["Reclaim"]])
def test_if_queues_borrow_an_unusable_share_matters_only_to_reclaim(plugins):
    text = warnings_of(*FULL, queue("c"), *gang("c", "c", 9, 9), plugins=plugins, plugin_args="Proportion.borrow=true")
    assert ("Proportion keeps a share" in text) == bool(plugins)


@pytest.mark.parametrize(
    ("early_jobs", "limit", "options", "is_taken"),
    [
        (8, {}, {}, True),
        (8, {}, {"full_engine": True}, True),
        (6, {}, {}, False),
        (8, {"capability": 4}, {}, False),
        (8, {}, {"plugins": ["Capacity", "Reclaim"]}, False),
        (8, {}, {"plugin_args": None}, False),
    ],
    ids=["job-level", "engine", "enough is free", "capability", "Reclaim", "flat"],
)
def test_a_guarantee_in_a_hierarchy_is_named_if_its_queue_has_waited_for_it(early_jobs, limit, options, is_taken):
    jobs = [{"name": f"j{n}", "queue": "early", "submit": 0, "duration": 100, "gpus": 1} for n in range(early_jobs)]
    jobs.append({"name": "late", "queue": "late", "submit": 1, "duration": 100, "gpus": 2})
    queues = [queue("early", deserved=4, **limit), queue("late", deserved=4, guarantee=4)]
    options = {"plugins": ["Capacity"], "plugin_args": "Capacity.hierarchical=true", **options}
    run = replay_trace(jobs, "1x8gpu", policy="drf", queues=queues, **options)
    assert any("hold some of its guarantee" in text for text in run.summary.get("warnings", ())) == is_taken
    assert [job["placed"] >= 100 for job in run.whole_jobs if job["name"] == "late"] == [is_taken]


def test_the_only_advice_for_a_cordoned_node_is_to_leave_it_out():
    assert warnings_of(*FULL, evolve(SPARE.obj(), unschedulable=True)).endswith("; leave such nodes out")
    assert not warnings_of(*FULL)


@pytest.mark.parametrize(("returning", "named", "advises"), [("xy", "x (1 more)", False), ("x", "y", True)])
def test_a_replay_advises_leaving_out_only_the_nodes_that_stay_cordoned(returning, named, advises):
    nodes = {name: make_node(name).capacity(gpu=1, pods=110).obj() for name in "xy"}
    cordoned = [evolve(each, unschedulable=True) for each in nodes.values()]
    events = [{"gangsched_trace": 1}, {"t": 0, "add": [*FULL, *cordoned]}]
    events += [{"t": 60, "update": nodes[name]} for name in returning]
    warnings = replay_trace(events, policy="proportion", quiet=True).summary["warnings"]
    (text,) = [each for each in warnings if f"node {named} is cordoned" in each]
    assert text.endswith("leave such nodes out") == advises
    assert text.startswith("for a part of the replay") != advises


@pytest.mark.parametrize(("cpus", "warns"), [(32, True), (1, False)])
def test_a_replay_names_a_large_pod_of_another_scheduler_that_comes_and_goes(cpus, warns):
    events = [
        {"gangsched_trace": 1},
        {"t": 0, "add": [*FULL, to_manifest(OF_MEMORY)]},
        {"t": 10, "add": foreign(cpu=cpus)},
        {"t": 20, "update": to_manifest(OF_MEMORY)},
        {"t": 30, "delete": {"kind": "Pod", "name": "foreign"}},
    ]
    replay = replay_trace(events, plugins=["Proportion"], quiet=True)  # a policy would take over the pod
    assert any(LARGE_PODS in text for text in replay.summary.get("warnings", ())) == warns


def test_a_node_that_stays_unusable_is_named_before_one_that_has_recovered():
    events = [
        {"gangsched_trace": 1},
        {"t": 0, "add": [*FULL, OF_MEMORY]},
        {"t": 10, "add": foreign(cpu=32)},
        {"t": 20, "delete": {"kind": "Pod", "name": "foreign"}},
        {"t": 30, "add": make_node("late").unschedulable().obj()},
        {"t": 40, "add": node("room-for-all", 64)},
    ]
    replay = replay_trace(events, plugins=["Proportion"], quiet=True)
    assert any(text.startswith("node late is cordoned") for text in replay.summary.get("warnings", ()))


def test_nothing_is_named_if_no_share_is_distorted():
    assert not warnings_of(*FULL, SPARE.obj(), FOREIGN.requests(cpu=1).obj())
    assert not warnings_of(*FULL[:3], *gang("a", "a", 16, 1), evolve(SPARE.obj(), unschedulable=True))


def foreign(**requests):
    return FOREIGN.requests(**requests).obj()


def lone(name, tenant="c", **requests):
    return make_pod(name).requests(**requests).in_queue(tenant)


CONTENDED = [node("n0", 2), queue("a"), queue("b"), *gang("a", "a", 2, 1), *gang("b", "b", 2, 1)]
OF_MEMORY = make_node("spare").capacity(cpu=64, memory="8Gi", pods=110).obj()
TOO_LARGE, TOO_MUCH = "would not fit even the empty cluster", "needs more than its queue's capability"
LARGE_PODS = "node spare runs large pods of another scheduler"
NEW_RESOURCE = lone("fpga", "a", **{"example.com/fpga": 1}).node("n0").obj()
LEAVING_MEMBER = lone("c-1", gpu=1).in_group("c").terminating(timedelta(hours=1)).obj()
DISTORTED = {
    "half of the CPUs": ([OF_MEMORY, foreign(cpu=32)], [LARGE_PODS]),
    "half of the memory": ([OF_MEMORY, foreign(memory="4Gi")], [LARGE_PODS]),
    "all of one millicore": ([make_node("spare").capacity(cpu="1m").obj(), foreign(cpu="1m")], [LARGE_PODS]),
    "less than half": ([OF_MEMORY, foreign(cpu=31, memory="3Gi")], []),
    "beside our pod": ([OF_MEMORY, foreign(cpu=32), lone("ours", "a", cpu=1).node("spare").obj()], [LARGE_PODS]),
    "our own large pod": ([OF_MEMORY, foreign(cpu=1), lone("ours", "a", cpu=32).node("spare").obj()], []),
    "two nodes": ([make_node(name).unschedulable().obj() for name in "xy"], ["node x (1 more) is cordoned"]),
    "a lone pod": ([queue("c"), lone("p", gpu=1).obj(), lone("q", gpu=3).obj()], [f"pod/default/q {TOO_LARGE}"]),
    "the first job of a queue": ([queue("c"), *(lone(n, gpu=3).obj() for n in "qp")], [f"pod/default/p {TOO_LARGE}"]),
    "a missing queue": ([lone("p", gpu=3).obj()], []),
    "at the capability": ([queue("c", capability=1), lone("p", gpu=1, cpu=1).obj()], []),
    "above the capability": ([queue("c", capability=1), lone("p", gpu=2).obj()], [f"pod/default/p {TOO_MUCH}"]),
    "a capability of 0 CPUs is none": ([make_queue("c").capability(cpu=0).obj(), lone("p", cpu=1).obj()], []),
    "a capability of one millicore": (
        [make_queue("c").capability(cpu="1m").obj(), lone("p", cpu="2m").obj()],
        [f"pod/default/p {TOO_MUCH}"],
    ),
    "within the capability, before a new resource": (
        [queue("c", capability=1), lone("p", gpu=1).obj(), NEW_RESOURCE],
        [],
    ),
    "only a terminating pod has no gate": (
        [queue("c"), *with_pods(gang("c", "c", 1, 1), scheduling_gates=("x",)), LEAVING_MEMBER],
        ["podgroup/default/c has scheduling gates"],
    ),
    "a resource that is new since the request was read": (
        [queue("c", capability=1), *gang("c", "c", 1, 2), NEW_RESOURCE, lone("c-1", gpu=1, cpu=1).in_group("c").obj()],
        [f"podgroup/default/c {TOO_MUCH}"],
    ),
    "one of two needed pods is gated": (
        [queue("c"), *gang("c", "c", 1, 2), lone("c-1", gpu=1).in_group("c").gate("later").obj()],
        ["podgroup/default/c has scheduling gates"],
    ),
    "only an optional pod is gated": (
        [queue("c"), *gang("c", "c", 1, 1), lone("c-1", gpu=1).in_group("c").gate("later").obj()],
        [],
    ),
    "all waiting pods are gated": (
        [queue("c"), *running(gang("c", "c", 1, 1), "n0"), lone("c-1", gpu=1).in_group("c").gate("later").obj()],
        ["the waiting part of podgroup/default/c has scheduling gates"],
    ),
    "a pool may bring a larger node": ([pool(), queue("c"), lone("p", gpu=3).obj()], []),
}


def subjects(warnings):
    """What each of Proportion's warnings says before its advice."""
    return [text.partition(", but Proportion")[0] for text in warnings if ", but Proportion" in text]


def applied(*objects, **options):
    engine = Engine(**{"policy": "proportion"} | options)
    engine.apply(*objects)
    return engine


@pytest.mark.parametrize(("objects", "named"), DISTORTED.values(), ids=DISTORTED)
def test_proportion_names_no_more_and_no_less_than_what_distorts_a_share(objects, named):
    assert subjects(applied(CONTENDED, objects).warnings) == named


@pytest.mark.parametrize(
    ("pods", "warns"),
    [
        ([lone("p", "a"), lone("q", "b").node("n0")], True),
        ([lone("p", "a").node("n0"), lone("q", "b").node("n0")], False),
        ([lone("p", "a"), lone("q", "a")], False),
    ],
    ids=["one of two queues waits", "none waits", "one queue has pods"],
)
def test_a_share_is_distorted_only_if_several_queues_have_pods_and_one_waits(pods, warns):
    engine = applied(node("n0", 2), SPARE.unschedulable().obj(), queue("a"), queue("b"), [pod.obj() for pod in pods])
    assert bool(subjects(engine.warnings)) == warns


@pytest.mark.parametrize(
    ("job", "is_logged"),
    [
        (gang("c", "c", 3, 3), True),
        (gang("c", "c", 2, 3), False),
        ([lone("p", gpu=1).gate("later").obj()], False),
        ([*composite("c", "c", 1), *gang("c-x", "c", 3, 3), *gang("c-y", "c", 4, 4)], True),
        ([*composite("c", "c", 1), *gang("c-x", "c", 3, 3), *gang("c-y", "c", 3, 4)], False),
    ],
    ids=["too large", "lacks a pod", "gated", "each child is too large", "a child lacks a pod"],
)
def test_the_log_names_no_job_that_may_only_be_incomplete(job, is_logged, caplog):
    warning_log._logged_as.cache_clear()  # a process logs each text once
    engine = applied(CONTENDED, queue("c"), job)
    engine.run()
    assert subjects(engine.warnings)
    assert subjects(caplog.messages) == (subjects(engine.warnings) if is_logged else [])


def replayed(*events, **options):
    """The notes of a replay, in which each event is a time, a verb and objects."""
    notes = []
    lines = [{"t": time, verb: list(map(to_manifest, objects))} for time, verb, objects in events]
    replay_trace([{"gangsched_trace": 1}, *lines], on_note=notes.append, **{"policy": "proportion"} | options)
    return "\n".join(notes)


@pytest.mark.parametrize(("teams", "warns"), [("ab", True), ("aa", False)])
def test_a_replay_names_a_cordoned_node_that_was_there_only_between_two_cycles(teams, warns):
    pods = [lone(f"p{number}", team, gpu=2).obj() for number, team in enumerate(teams)]
    cordoned = [make_node("spare").unschedulable().obj()]
    notes = replayed((0, "add", [*CONTENDED[:3], *pods]), (10, "add", cordoned), (20, "delete", cordoned))
    assert ("node spare is cordoned" in notes) == warns


def test_a_replay_names_a_job_whose_gates_stay():
    gated = lone("p", gpu=1).gate("later").obj()
    assert "pod/default/p has scheduling gates" in replayed((0, "add", [*CONTENDED, queue("c"), gated]))


def jobs(queues, gpus=1, count=16):
    return [{"submit": 0, "duration": 100, "gpus": gpus, "queue": name} for name in queues for _ in range(count)]


@pytest.mark.quick(only=["False"])
@pytest.mark.parametrize("full_engine", [False, True])
def test_a_replay_names_a_cordoned_node_although_nothing_waits_at_its_end(full_engine, capsys):
    nodes = [node("n0", 8), evolve(SPARE.obj(), unschedulable=True)]
    replay_trace(jobs("ab"), nodes, policy="proportion", full_engine=full_engine)
    assert "node spare is cordoned" in capsys.readouterr().err


@pytest.mark.quick(only=["proportion-False", "drf-True"])
@pytest.mark.parametrize("full_engine", [False, True])
@pytest.mark.parametrize("policy", ["proportion", "drf", "hdrf", "fairshare"])
def test_a_replay_names_a_job_that_needs_more_gpus_than_the_cluster_has(policy, full_engine, capsys):
    huge = {"name": "huge", "submit": 0, "duration": 100, "gpus": 24, "queue": "c"}
    replay_trace([*jobs("a"), huge], "2x8gpu", policy=policy, full_engine=full_engine)
    assert "job huge of queue c needs more GPUs than the cluster has" in capsys.readouterr().err


@pytest.mark.parametrize("full_engine", [False, True])
def test_a_replay_under_proportion_names_a_pod_that_fits_no_node(full_engine, capsys):
    wide = {"name": "wide", "submit": 0, "duration": 100, "pods": 1, "gpus_per_pod": 12, "queue": "c"}
    rows = [{"name": f"j{n}", "submit": 0, "duration": 9, "pods": 1, "gpus_per_pod": 1, "queue": "a"} for n in range(4)]
    replay_trace([*rows, wide], "2x8gpu", policy="proportion", full_engine=full_engine)
    assert "job wide of queue c would not fit even the empty cluster" in capsys.readouterr().err


# --- what a queue deserves --------------------------------------------------------------------------------------------


def in_department(name, department):
    path = {"volcano.sh/hierarchy": f"root/{department}/{name}", "volcano.sh/hierarchy-weights": "1/1/1"}
    return Queue(name, annotations=path)


DEPARTMENTS = [in_department("a", "east"), *(in_department(name, "west") for name in "bcd")]


@pytest.mark.parametrize(
    ("policy", "of_b", "deserved"),
    [("hdrf", 12, [6, 2, 2, 2]), ("hdrf", 1, [6, 1, 2.5, 2.5]), ("drf", 12, [3, 3, 3, 3])],
)
def test_only_hdrf_divides_along_the_hierarchy(policy, of_b, deserved):
    gangs = [each for name in "abcd" for each in gang(name, name, of_b if name == "b" else 12, 1)]
    engine, _ = play([node("n0", 12), *DEPARTMENTS, *gangs], policy=policy)
    assert [each.deserved[GPU] for each in engine.shares().queues if each.pods] == pytest.approx(deserved)


@pytest.mark.parametrize("full_engine", [False, True])
def test_what_hdrf_divides_exactly_is_no_excess(full_engine):
    rows = [*jobs("a", count=12), *jobs("bcd", count=4)]
    result = replay_trace(rows, [node("n0", 12)], policy="hdrf", queues=DEPARTMENTS, full_engine=full_engine)
    assert result.summary["excess_gpu_seconds"] == pytest.approx(0, abs=1e-6)


@pytest.mark.parametrize(
    ("quota", "excess"),
    [({"cpu": 32}, 0), ({"cpu": 32, GPU: 0}, 200), ({"example.com/tpu": 1}, 200), ({GPU: 1}, 100), ({}, 200)],
    ids=["left out", "written 0", "another device", "one GPU", "no quota"],
)
def test_the_excess_reads_a_quota_as_reclaim_does(quota, excess):
    own = Queue("a", deserved={name: amount * 10**9 for name, amount in quota.items()})
    result = replay_trace(jobs("a", count=2), "1x8gpu", config=sorted_by("Capacity"), queues=[own])
    assert result.summary["excess_gpu_seconds"] == excess


def test_the_hierarchy_is_divided_again_when_a_request_changes():
    engine, _ = play([node("n0", 12), *DEPARTMENTS, *gang("a", "a", 12, 1)], policy="hdrf")
    assert engine.shares().queues[0].deserved[GPU] == 12
    engine.apply(gang("b", "b", 12, 1))
    assert engine.shares().queues[0].deserved[GPU] == 6


@pytest.mark.quick(only=["0"])
@pytest.mark.parametrize("weight", ["0", "0.5", "x", "nan", "inf"])
def test_a_weight_that_is_no_number_from_1_on_counts_as_1(weight):
    east = evolve(
        DEPARTMENTS[0], annotations={**DEPARTMENTS[0].annotations, "volcano.sh/hierarchy-weights": f"1/{weight}/1"}
    )
    engine, _ = play([node("n0", 8), east, DEPARTMENTS[1], *gang("a", "a", 8, 1), *gang("b", "b", 8, 1)], policy="hdrf")
    assert [each.deserved[GPU] for each in engine.shares().queues if each.pods] == [4, 4]


@pytest.mark.parametrize(
    ("plugins", "quota", "warns"),
    [
        (["Capacity", "Reclaim"], {}, True),
        (["Capacity", "Reclaim"], {"deserved": 4}, False),
        (["Capacity", "Reclaim"], {"guarantee": 4}, False),
        (["Capacity"], {}, False),
    ],
)
def test_capacity_warns_if_no_queue_has_a_share_to_reclaim(plugins, quota, warns):
    objects = [node("n0", 8), queue("a"), queue("b", **quota), *gang("a", "a", 8, 1)]
    engine, _ = play(objects, policy="drf", plugins=plugins)
    assert any("no queue has spec.deserved" in text for text in engine.warnings) is warns


FPGA = "example.com/fpga"
WAITS_FOR_FPGA = lone("p", "a", **{FPGA: 1})


def with_quotas(pod, of_a, of_b):
    cluster = make_node("n").capacity(cpu=8, gpu=8, pods=9, **{FPGA: 1}).obj()
    queues = [make_queue("a").deserved(**of_a).obj(), make_queue("b").deserved(**of_b).obj()]
    return [cluster, *queues, pod.obj(), lone("other", "b", gpu=9).obj()]


@pytest.mark.parametrize(
    ("pod", "of_a", "of_b", "plugins", "warns"),
    [
        (WAITS_FOR_FPGA, {"gpu": 4, "cpu": 4}, {"gpu": 4}, ["Reclaim"], True),
        (WAITS_FOR_FPGA, {"gpu": 4}, {"gpu": 4}, [], False),
        (WAITS_FOR_FPGA, {"gpu": 4}, {FPGA: 1}, ["Reclaim"], False),
        (WAITS_FOR_FPGA, {"cpu": 4}, {"gpu": 4}, ["Reclaim"], False),
        (WAITS_FOR_FPGA.node("n"), {"gpu": 4}, {"gpu": 4}, ["Reclaim"], False),
    ],
    ids=["no quota names it", "no Reclaim", "another quota names it", "the quota bounds no device", "the pod runs"],
)
def test_capacity_warns_if_a_queue_waits_for_a_device_that_it_cannot_reclaim(pod, of_a, of_b, plugins, warns):
    engine = applied(with_quotas(pod, of_a, of_b), policy="drf", plugins=["Capacity", *plugins])
    assert any(f"no quota names {FPGA}" in text for text in engine.warnings) == warns


def test_a_replay_names_a_device_without_a_quota_although_nothing_waits_for_it_at_its_end():
    objects = with_quotas(lone("p", "a", **{FPGA: 2}), {"gpu": 4}, {"gpu": 4})
    events = (0, "add", objects), (10, "delete", objects[-2:])
    assert f"no quota names {FPGA}" in replayed(*events, policy="drf", plugins=["Capacity", "Reclaim"])


def test_a_quota_of_one_device_and_cpus_gives_no_other_device():
    engine = applied(with_quotas(WAITS_FOR_FPGA, {"gpu": 4, "cpu": 4}, {}), policy="drf", plugins=["Capacity"])
    watch = engine.share_watch()
    deserved = dict(zip(watch.accounts.names, watch.deserved("a"), strict=True))
    assert (deserved[FPGA], deserved["memory"]) == (0, inf)


def test_a_queue_deserves_all_its_pods_although_its_department_has_no_gpu_left():
    def in_lab(name):
        return Queue(
            name, annotations={"volcano.sh/hierarchy": f"root/lab/{name}", "volcano.sh/hierarchy-weights": "1/1/1"}
        )

    small, large = gang("a", "a", 9, 1), gang("b", "b", 1, 1, gpu=4)
    engine, _ = play([node("n0", 8), in_lab("a"), in_lab("b"), *small, *large], policy="hdrf")
    assert [each.deserved["pods"] for each in engine.shares().queues if each.pods] == [9, 1]


def test_capacity_follows_a_changed_quota():
    engine, _ = play([node("n0", 8), queue("a", deserved=2), *gang("a", "a", 8, 1)], policy="drf", plugins=["Capacity"])
    assert engine.shares().queues[0].deserved[GPU] == 2
    engine.apply([queue("a", deserved=6)])
    assert engine.shares().queues[0].deserved[GPU] == 6


@pytest.mark.parametrize("full_engine", [False, True])
def test_a_late_queue_gives_an_unchanged_one_an_excess_in_the_hierarchy(full_engine):
    early = {"job": "early", "submit": 0, "duration": 100, "gpus": 8, "queue": "a"}
    late = {"job": "late", "submit": 50, "duration": 100, "gpus": 4, "queue": "b"}
    result = replay_trace([early, late], [node("n0", 8)], policy="hdrf", queues=DEPARTMENTS, full_engine=full_engine)
    assert result.summary["excess_gpu_seconds"] == pytest.approx(4 * 50)
