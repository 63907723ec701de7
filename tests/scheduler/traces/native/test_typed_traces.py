"""An event trace gives the same result in every form that has one meaning, and a clear error in the others."""

import gzip
import json
from datetime import UTC, datetime, timedelta

import numpy as np
import pandas as pd
import pytest
import yaml
from attrs import evolve

from gangsched import GangschedError, replay_trace
from gangsched.traces.complaints import Complaints
from gangsched.traces.tables.files import json_records
from gangsched_framework.testing import make_node, make_pod, make_pod_group, make_pods
from tests.opened_traces import open_trace
from tests.scheduler.replay.traces import add, composite, delete, group, node, pod, update
from tests.scheduler.why.manifests import job, with_meta

HEADER = {"gangsched_trace": 1, "start": "2026-01-01T00:00:00Z"}
EVENTS = [add(0, node("n")), add(0, pod("a", "3")), add(10, pod("b", "3")), delete(90, "Pod", "a")]
WAITS = {"a": 0, "b": 80}

FORMS = {
    "an array": json.dumps,
    "an indented array": lambda lines: json.dumps(lines, indent=2),
    "indented objects": lambda lines: "\n\n".join(json.dumps(each, indent=2, sort_keys=True) for each in lines),
    "wrapped lines": lambda lines: "\n".join(map(json.dumps, lines)).replace('"metadata": ', '\n"metadata":\n'),
    "a YAML list": lambda lines: "# note: a trace\n" * 20 + yaml.safe_dump(lines),
    "YAML documents": lambda lines: "---\n" + yaml.safe_dump_all(lines) + "---\n",
    "a YAML header above a list": lambda lines: yaml.safe_dump_all([lines[0], lines[1:]]),
    "a YAML list in flow style": lambda lines: yaml.safe_dump(lines, default_flow_style=True),
    "YAML documents in flow style": lambda lines: yaml.safe_dump_all(lines, default_flow_style=True),
    "a YAML header in flow style": lambda lines: yaml.safe_dump_all(lines, default_flow_style=None),
    "YAML documents that are JSON": lambda lines: "\n---\n".join(map(json.dumps, lines)),
    "lines of pandas": lambda lines: pd.DataFrame(lines).to_json(orient="records", lines=True),
    "an array of pandas": lambda lines: pd.DataFrame(lines).to_json(orient="records"),
}


def waits(trace, **options):
    return {row["name"]: row["wait"] for row in replay_trace(trace, policy="fifo", quiet=True, **options).jobs}


@pytest.fixture
def saved(tmp_path):
    def save(text):
        (file := tmp_path / "trace").write_text(text)
        return file

    return save


@pytest.mark.quick(only=["YAML documents", "YAML documents in flow style", "YAML documents that are JSON"])
@pytest.mark.parametrize("form", FORMS.values(), ids=FORMS)
def test_each_form_is_read_and_keeps_the_errors_on_the_header_and_the_order(saved, form):
    assert waits(saved(form([HEADER, *EVENTS]))) == waits(saved(form([HEADER, *EVENTS])), format="native") == WAITS
    with pytest.raises(GangschedError, match="`gangsched_trace` is missing"):
        waits(saved(form(EVENTS)))
    with pytest.raises(GangschedError, match="sort the events by t"):
        waits(saved(form([HEADER, *EVENTS, add(1, pod("c"))])))


@pytest.mark.parametrize(
    "text",
    [
        '[\n{"gangsched_trace": 1},\n\n{\n"t": -1, "delete": "a"}]',
        '{\n"gangsched_trace": 1}\n\n{\n"t": -1, "delete": "a"}',
        "- gangsched_trace: 1\n\n# an event\n- t: -1\n  delete: a",
        "gangsched_trace: 1\n\n---\nt: -1\ndelete: a",
    ],
)
def test_an_error_names_the_line_on_which_its_event_begins(saved, text):
    with pytest.raises(GangschedError, match="trace:4: t: found number -1"):
        waits(saved(text))


def test_an_unclosed_object_or_a_brace_in_a_text_swallows_no_event(saved):
    texts = [json.dumps(each, indent=1) for each in (HEADER | {"name": 'a "{'}, add(0, pod("cut")), *EVENTS)]
    texts[1] = texts[1].removesuffix("}")
    assert waits(saved("\n".join(texts)), lenient=True) == WAITS


@pytest.mark.parametrize(
    ("limit", "form", "message"),
    [
        ("native.event_forms.LARGEST_YAML", yaml.safe_dump, "too much YAML"),
        ("native.event_forms.LONGEST_LINE", yaml.safe_dump, "too large an event"),
        ("tables.files.json_records.MOST_TEXT", json.dumps, "too large a list"),
    ],
)
def test_a_form_that_is_read_whole_has_a_limit(saved, monkeypatch, limit, form, message):
    monkeypatch.setattr(f"gangsched.traces.{limit}", 100)
    with pytest.raises(GangschedError, match=message):
        waits(saved(form([HEADER, *EVENTS])))


def test_a_gzipped_array_beyond_the_limit_is_refused_after_its_first_lines(tmp_path, monkeypatch):
    text, path = json.dumps([HEADER, *EVENTS], indent=4), tmp_path / "events.json.gz"
    path.write_bytes(gzip.compress(text.encode()))
    size = len("\n".join(map(str.strip, text.splitlines())))
    monkeypatch.setattr(json_records, "_MEASURED_AFTER_LINES", 3)
    monkeypatch.setattr(json_records, "MOST_TEXT", size)
    assert waits(path) == WAITS

    monkeypatch.setattr(json_records, "MOST_TEXT", size - 1)
    lines = enumerate(text.splitlines(), start=1)
    with pytest.raises(GangschedError, match="too large a list"):
        json_records.joined(lines, Complaints(str(path)))
    assert next(lines)[0] == 5


def test_a_dataframe_and_its_records_are_traces():
    frame = pd.DataFrame([HEADER, *EVENTS])
    assert waits(frame) == waits(frame.to_dict("records")) == WAITS
    assert waits(frame.assign(t=pd.to_timedelta(frame.t, unit="s"))) == WAITS


@pytest.mark.parametrize(
    "time",
    [
        *("90", "90s", "1m 30s", "1.5m", "0:01:30", "0 days 00:01:30", "P0DT0H1M30S"),
        *("2026-01-01T00:01:30Z", "2026-01-01 00:01:30.000", "2026-01-01T02:01:30+02:00"),
        *(timedelta(seconds=90), np.timedelta64(90, "s"), pd.Timedelta("90s")),
        *(datetime(2026, 1, 1, 0, 1, 30, tzinfo=UTC), np.datetime64("2026-01-01T00:01:30")),
    ],
    ids=repr,
)
def test_a_time_may_be_a_duration_or_a_date(time):
    assert waits([HEADER, *EVENTS[:3], delete(time, "Pod", "a")]) == WAITS


@pytest.mark.parametrize("start", ["2026-01-01", "2026-01-01 00:00:00+00:00", "2026-01-01T02:00+0200"])
def test_the_start_may_be_written_like_the_date_of_an_event(start):
    assert waits([HEADER | {"start": start}, *EVENTS[:3], delete("2026-01-01T00:01:30Z", "Pod", "a")]) == WAITS


@pytest.mark.parametrize(
    ("start", "time", "message"),
    [
        (None, "2026-01-01T00:01:30Z", 'give the header a "start"'),
        ("2026-01-01T00:00:00+02:00", "2026-01-01 00:01:30", "with its time zone"),
        (HEADER["start"], "2025-12-31", "from the header's start"),
        (HEADER["start"], "2026-02-30", "a day of the calendar"),
        ("2026-01-01T09:00:00Z", "09:30:00", "a time of day"),
        (None, "2026-02-30", "a day of the calendar"),
        (None, "1:30", "a duration such as 90s"),
        (None, "P1M", "a duration such as 90s"),
        (None, timedelta(seconds=-1), "a duration such as 90s"),
    ],
)
def test_a_time_without_one_meaning_is_refused(start, time, message):
    with pytest.raises(GangschedError, match=f":2: t: .*{message}"):
        waits([HEADER | {"start": start}, add(time, node("n"))])


@pytest.mark.parametrize(
    ("seconds", "date", "start", "created"),
    [
        (0, "2025-03-14", "2025-03-14T00:00:00Z", 0),
        (0, "2026-09-14 08:00:00.5+0200", "2026-09-14T08:00:00.500000+02:00", 0),
        (89.5, "2026-09-14T08:00:00Z", "2026-09-14T07:58:30Z", 90),
    ],
)
def test_the_advised_start_keeps_the_order_and_adds_no_idle_time(seconds, date, start, created):
    events = [add(seconds, node("n")), add(date, pod("a"))]
    with pytest.raises(GangschedError) as error:
        replay_trace([{"gangsched_trace": 1}, *events])
    assert f'such as "{start}"' in str(error.value)
    assert replay_trace([HEADER | {"start": start}, *events]).whole_jobs[0]["created"] == created


@pytest.mark.quick(only=["a"])
@pytest.mark.parametrize(
    "target",
    [
        *("a", "default/a", "pod/a", "Pods/default/a", ["po/a"], pod("a"), [pod("a")], make_pod("a").obj()),
        {"apiVersion": "v1", "kind": "List", "items": [pod("a")]},
        {"kind": "Pod", "name": "a", "namespace": None},
    ],
)
def test_a_deletion_takes_what_the_engine_takes(target):
    service = {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "a"}, "spec": {"selector": {"a": "b"}}}
    assert waits([HEADER, add(0, service), *EVENTS[:3], {"t": 90, "delete": target}]) == WAITS


@pytest.mark.parametrize(
    ("event", "message"),
    [
        ({"delete": "n"}, "n is ambiguous; name one of Node/n, Pod/default/n"),
        ({"delete": "other/n"}, "an object that the trace has added"),
        ({"delete": "pod/x"}, "Pod/default/x: the object does not exist"),
        ({"delete": "pods.yaml"}, "cannot name a file"),
        ({"add": "pods.yaml"}, "cannot name a file"),
        ({"add": [pod("x"), pod("y", "many")]}, r"add\[1\].spec.containers"),
        ({"add": make_pod("x")}, r"its .obj\(\)"),
        ({"add": iter([])}, "an empty iterator"),
    ],
)
def test_a_bad_name_or_item_is_refused(event, message):
    with pytest.raises(GangschedError, match=f":3: .*{message}"):
        waits([HEADER, add(0, [node("n"), pod("n")]), {"t": 1, **event}])


@pytest.mark.parametrize("duration", ["", "5s"])
def test_a_group_that_is_deleted_by_name_takes_its_tree_along_and_frees_the_names(duration):
    tree = [composite("root", 1), group("g", 1, "root"), pod("p", "4", "g", duration)]
    events = [each for time in (0, 20, 40) for each in (add(time, tree), {"t": time + 10, "delete": "root"})]
    replay = replay_trace([HEADER, add(0, node("n")), *events], quiet=True)
    assert [row["wait"] for row in replay.jobs] == [0, 0, 0]


def test_a_name_means_a_group_rather_than_its_only_pod_and_a_manifest_means_the_group_alone():
    before = [HEADER, add(0, [node("n"), group("a", 1), pod("a", "3", "a")]), EVENTS[2]]
    assert waits([*before, {"t": 90, "delete": "a"}]) == WAITS
    assert waits([*before, {"t": 90, "delete": group("a", 1)}])["b"] is None


@pytest.mark.parametrize("name", ["train", "job/train", "jobs.batch/default/train"])
def test_a_workload_is_deleted_by_name(name):
    events = [add(0, job("train", 1)), add(10, job("next", 1)), {"t": 90, "delete": name}]
    assert list(waits([HEADER, *events], nodes="1x8gpu").values()) == [0, 80]


def test_a_list_may_be_updated_and_may_have_its_class_last():
    urgent = {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": {"name": "high"}, "value": 9}
    objects = [node("n"), pod("a", "3", priorityClassName="high"), pod("b", "3"), urgent]
    changed = [node("n", "8"), with_meta(pod("b", "3"), labels={"a": "b"})]
    assert waits([HEADER, add(0, objects), update(80, changed)]) == WAITS


def test_framework_objects_are_added_and_updated_and_a_reused_name_is_another_job():
    gang = [make_pod_group("g").min_count(2).obj(), *make_pods(2, "g").requests(cpu=3).in_group("g").obj()]
    small, large = (make_node("n").capacity(cpu=cpu, pods=9).obj() for cpu in (4, 8))
    events = [add(0, small), add(10, gang), update(90, large), {"t": 99, "delete": gang}, add(100, iter(gang))]
    assert [row["wait"] for row in replay_trace([HEADER, *events], policy="fifo", quiet=True).jobs] == [80, 0]


def test_the_digest_of_a_trace_covers_every_field_of_its_framework_objects():
    def objects():
        plain = make_pod("a").obj()
        pods = [plain, evolve(plain, annotations={"gangsched.dev/duration": "5s"}), make_pod("a").requests(gpu=1).obj()]
        nodes = [make_node("n").capacity(gpu=count).obj() for count in (1, 2)]
        return [*pods, evolve(plain, spec=evolve(plain.spec, claims=("data",))), *nodes]

    twice = [*objects(), *objects()]
    digests = [open_trace(Complaints("<rows>"), rows=[HEADER, add(0, each)]).sha256() for each in twice]
    assert digests[:6] == digests[6:]
    assert len(set(digests)) == 6


def test_the_columns_that_pandas_writes_by_default_are_refused_with_the_remedy(saved):
    with pytest.raises(GangschedError, match='orient="records"'):
        waits(saved(pd.DataFrame([HEADER, *EVENTS]).to_json()))


def test_a_name_that_a_gang_shares_with_one_of_several_pods_is_ambiguous():
    gang = [group("g", 1), pod("g", "1", "g"), pod("other", "1", "g")]
    with pytest.raises(GangschedError, match="g is ambiguous; name one of PodGroup/default/g, Pod/default/g"):
        waits([HEADER, add(0, [node("n"), *gang]), {"t": 1, "delete": "g"}])
