"""What a user's sort may return, and which of a table's headers it may ask for."""

import copy
import math

import numpy as np
import pytest

from gangsched import Engine, PluginError, make_node, make_pod, make_queue, replay_trace

ON_BOTH_PATHS = pytest.mark.parametrize("full_engine", [False, True])
ROWS = [
    {"name": "first", "submit": 0, "duration_s": 100, "num_gpus": 8, "team": "a", "price": "1.50", "due": 1},
    {"name": "wide", "submit": 1, "duration_s": 20, "num_gpus": 8, "team": "b", "price": "10.50", "due": None},
    {"name": "narrow", "submit": 2, "duration_s": 10, "num_gpus": 6, "team": "c", "price": "9.50", "due": 5},
]


def order_under(key, method="sort_key", rows=ROWS, **options):
    plugin = type("Mine", (), {method: key})
    policy = "fifo" if method == "sort_key" else "drf"
    replay = replay_trace(rows, "1x8gpu", policy=policy, plugins=[plugin], quiet=True, **options)
    return [job["name"] for job in sorted(replay.whole_jobs, key=lambda job: job["placed"])][1:]


# --- keys -------------------------------------------------------------------------------------------------------------

FORMS = {
    "number": lambda rank: rank,
    "text": lambda rank: "xy"[rank],
    "tuple": lambda rank: (0.5, "xy"[rank]),
    "list": lambda rank: [rank],
    "numpy": np.int64,
}


@pytest.mark.quick(every=1)
@pytest.mark.parametrize("form", FORMS)
@pytest.mark.parametrize("method", ["sort_key", "job_key", "tenant_key"])
def test_each_method_takes_each_form_of_key(method, form, tmp_path):
    sort = type("Mine", (), {method: lambda self, subject: FORMS[form](int(subject.name == "early"))})
    engine = Engine(plugins=[sort])
    for name in ("early", "late"):
        queue = name if method == "tenant_key" else "default"
        engine.apply(make_queue(name).obj(), make_pod(name).requests(gpu=1).in_queue(queue).obj())
    engine.save(tmp_path / "saved")
    for each in (engine, Engine.load(tmp_path / "saved", plugins=[sort])):
        each.apply(make_node("n1").capacity(gpu=1).obj())
        each.run_ready()
        assert list(each.bindings) == ["default/late"]


@pytest.mark.parametrize(
    "key",
    [
        lambda self, job: (job.columns.get("due") is None, job.columns.get("due")),
        lambda self, job: (f"{job.duration:020d}",),
    ],
)
def test_a_job_key_may_hold_any_items_that_compare(key):
    assert order_under(key, "job_key", [row | {"team": "a"} for row in ROWS]) == ["narrow", "wide"]


@ON_BOTH_PATHS
@pytest.mark.quick(every=1)
@pytest.mark.parametrize(
    ("key", "message"),
    [
        (lambda self, job: job.columns.get("deu"), "returned None, but expected a number, a text or a tuple"),
        (lambda self, job: (job.columns.get("deu"), 1), r"returned \(None, int\), but expected a number"),
        (lambda self, job: 1.0 if job.name == "first" else math.nan, r"returned \(NaN\), but expected"),
        (lambda self, job: job.columns.get("due", "never"), "another job's key has a number as item 1"),
        (lambda self, job: job.columns["price"], r'"1.50" would be sorted letter by letter.*float'),
    ],
)
def test_a_key_that_would_give_a_wrong_order_is_refused(key, message, full_engine):
    with pytest.raises(PluginError, match=f"plugin Mine: sort_key.*{message}"):
        order_under(key, full_engine=full_engine)


@ON_BOTH_PATHS
def test_a_key_that_becomes_nan_while_its_job_waits_is_refused(full_engine):
    class Mine:
        def __init__(self, args, handle):
            self.clock = handle.clock

        def sort_key(self, job):
            return math.nan if self.clock.time - job.arrival > 50 * 10**9 else 1.0

    with pytest.raises(PluginError, match="NaN"):
        replay_trace(ROWS, "1x8gpu", policy="fifo", plugins=[Mine], full_engine=full_engine)


def test_the_advised_float_sorts_prices():
    assert order_under(lambda self, job: float(job.columns["price"])) == ["narrow", "wide"]


def test_names_that_spell_numbers_may_break_ties():
    rows = [row | {"name": name} for row, name in zip(ROWS, ("1", "3", "2"), strict=True)]
    assert order_under(lambda self, job: (0, job.name), rows=rows) == ["2", "3"]


# --- headers that the replay reads ------------------------------------------------------------------------------------


@ON_BOTH_PATHS
@pytest.mark.quick(every=1)
@pytest.mark.parametrize(
    "key",
    [
        lambda self, job: job.columns["num_gpus"],
        lambda self, job: job.columns.get("num_gpus"),
        lambda self, job: job.columns.get("num_gpus", 0),
        lambda self, job: "num_gpus" in job.columns,
    ],
)
def test_a_header_that_the_replay_reads_raises(key, full_engine):
    with pytest.raises(PluginError, match=r'lacks "num_gpus".*job.requests.get\("nvidia.com/gpu"\)'):
        order_under(key, full_engine=full_engine)


@pytest.mark.parametrize(
    ("header", "cell", "value"),
    [
        ("submit", 7, 7 * 10**9),
        ("duration", 9, 9 * 10**9),
        ("walltime", "1m", 60 * 10**9),
        ("gpus_per_pod", 3, 3),
        ("cpus", 2, 2000),
        ("memory", "1Gi", 2**30),
        ("replicas", 2, 2),
        ("prio", 4, 4),
    ],
)
def test_the_member_that_the_error_names_has_the_value(header, cell, value):
    rows = [{"submit": 0, "duration": 5, "cpus": 2} | {header: cell}]
    with pytest.raises(PluginError, match="whole job's value in") as refusal:
        order_under(lambda self, job: job.columns.get(header, -1), rows=rows)
    member = str(refusal.value).partition("value in ")[2].partition(" ")[0].removesuffix(",")
    seen = []
    order_under(lambda self, job: seen.append(eval(member, {"job": job})) or 0, rows=rows)
    assert seen[0] == value


@ON_BOTH_PATHS
def test_a_default_that_is_the_jobs_own_value_hides_nothing(full_engine):
    order = order_under(lambda self, job: job.columns.get("duration_s", job.duration), full_engine=full_engine)
    assert order == ["narrow", "wide"]


@ON_BOTH_PATHS
def test_an_empty_cell_of_ones_own_column_takes_the_default(full_engine):
    assert order_under(lambda self, job: job.columns.get("due", math.inf), full_engine=full_engine) == [
        "narrow",
        "wide",
    ]


def test_a_header_without_a_member_is_read_from_its_copy():
    rows = [row | {"wait": wait, "copy": wait} for row, wait in zip(ROWS, (0, 9, 3), strict=True)]
    with pytest.raises(PluginError, match=r'lacks "wait".*copy it under another header'):
        order_under(lambda self, job: job.columns.get("wait", 0), rows=rows)
    assert order_under(lambda self, job: job.columns["copy"], rows=rows) == ["narrow", "wide"]


def test_a_filter_gets_the_same_error():
    class Mine:
        def __init__(self, args, handle):
            self.handle = handle

        def filter(self, state, pod, node):
            assert self.handle.job(pod).columns.get("num_gpus", 0) == 0

    with pytest.raises(PluginError, match='lacks "num_gpus"'):
        replay_trace(ROWS, "1x8gpu", policy="fifo", plugins=[Mine])


def test_a_copy_of_the_columns_is_a_plain_dict():
    copies = []
    order_under(lambda self, job: copies.append(copy.deepcopy(job.columns)) or 0)
    assert copies[0] == {"name": "first", "team": "a", "price": "1.50", "due": 1}
    assert type(copies[0]) is dict


@pytest.mark.parametrize("text", ["", "[1]", "{", '{"x": 1}'])
def test_a_damaged_list_of_headers_hides_no_column(text):
    seen = []
    pod = make_pod("p").annotation("gangsched.dev/read-columns", text).annotation("column.gangsched.dev/x", "3")
    engine = Engine(plugins=[type("Mine", (), {"sort_key": lambda self, job: seen.append(job.columns.get("x")) or 0})])
    engine.apply(pod.obj())
    engine.run_ready()
    assert seen[0] == 3
