"""Every broken text given to every option that reads a file: one line, exit code 2, nothing on stdout, within seconds.

What exactly each reader says is tested beside the reader; here it is that none of them lets anything through.
"""

from __future__ import annotations

import gzip
import json
import re
import time
from operator import attrgetter
from pathlib import Path
from typing import Any

import pytest
from click.testing import Result

from gangsched.documents import strict_yaml
from tests.scheduler.cli.command import gangsched
from tests.scheduler.config.test_bad_input import FILES
from tests.scheduler.manifests.test_bad_input import OBJECTS, TEXTS, Case
from tests.scheduler.replay.traces import HEADER

ROOT = Path(__file__).resolve().parents[3]
WALKTHROUGH = str(ROOT / "examples" / "walkthrough")
TRACE = str(ROOT / "examples" / "three-stage-evolution.jsonl")
RECORDING = str(ROOT / "tests" / "conformance" / "kube" / "cases" / "walkthrough.json")

READERS: dict[str, tuple[str, ...]] = {
    "run -f": ("run", "-f"),
    "run -c": ("run", "-f", WALKTHROUGH, "-c"),
    "explain -f": ("explain", "pod/p", "-f"),
    "explain -c": ("explain", "pod/pg1-pod-0", "-f", WALKTHROUGH, "-c"),
    "top -f": ("top", "queues", "-f"),
    "top -c": ("top", "jobs", "-f", WALKTHROUGH, "-c"),
    "replay": ("replay",),
    "replay --lenient": ("replay", "--lenient"),
    "replay as a native trace": ("replay", "--format", "native"),
    "replay as a Philly table": ("replay", "--format", "philly"),
    "replay --nodes": ("replay", TRACE, "--nodes"),
    "replay --queues": ("replay", TRACE, "--queues"),
    "replay -c": ("replay", TRACE, "-c"),
    "config view -c": ("config", "view", "-c"),
    "conform": ("conform",),
    "conform -c": ("conform", RECORDING, "-c"),
}
MORE = [
    Case("nothing but null characters", b"\0" * 1000, ""),
    Case("random bytes", bytes(range(256)) * 10, ""),
    Case("nested 100,000 deep", "[" * 100_000, "", "in.json"),
    Case("objects nested 100,000 deep", '{"a":' * 100_000, "", "in.json"),
    Case("packed brackets", gzip.compress(b"[" * 10**6), "", "in.json.gz"),
    Case("a line without end", b"x" * 2**25, ""),
    Case("line ends of another system", "a: 1\r\nb: [\r\n", ""),
]
# `replay` reads manifests too. It knows gzip by its content, and --lenient goes on after a fault, with a warning.
REPLAYED = {
    ("no gzip at all", "replay"): "",
    ("no gzip at all", "replay --lenient"): "",
    ("cut gzip", "replay --lenient"): "the rest of the file cannot be read",
    ("JSON nested 300 deep", "replay --lenient"): "JSON nested too deeply",
}
ENCODING_WARNING = re.compile(r"\Awarning: .*: the line is not UTF-8, .*; save the file as UTF-8\n")
"""A reader of tables gives it before it can know that the text is no table."""


@pytest.mark.quick(without=["a line without end"], every=5)
@pytest.mark.parametrize("case", [*TEXTS, *MORE], ids=attrgetter("name"))
def test_no_reader_lets_a_broken_text_through(case: Case, tmp_path: Path) -> None:
    path = tmp_path / case.file
    path.write_bytes(case.content if isinstance(case.content, bytes) else case.content.encode())
    for reader, arguments in READERS.items():
        started = time.process_time()
        result = gangsched(*arguments, str(path))
        assert time.process_time() - started < 5, reader
        if (warning := REPLAYED.get((case.name, reader))) is not None:
            assert (result.exit_code, warning in result.stderr) == (0, True), (reader, result.stderr)
            continue
        assert (result.exit_code, result.stdout) == (2, ""), reader
        error = ENCODING_WARNING.sub("", result.stderr, count=1)
        assert error.count("\n") == 1, (reader, result.stderr)
        assert error.removesuffix("\n").isprintable(), reader
        assert error.startswith(f"{path}"), (reader, result.stderr)


# --- the same objects and configurations, wherever they may stand ---------------------------------------------------

SHAPE = (
    *("an unknown field", "but expected text", "but expected a list", "but expected an object"),
    *("but expected a whole number of 32 bits", "but expected a quantity"),
)
"""What is refused in recordings, too; they hold objects that a real API server would not take."""


def document(case: Case) -> Any:
    assert isinstance(case.content, str)
    (found,) = strict_yaml.parse(case.content, "")
    return found


def refused(result: Result) -> str:
    """The one line a bad input ends in."""
    assert (result.exit_code, result.stdout) == (2, "")
    assert result.stderr.count("\n") == 1
    return result.stderr.removesuffix("\n")


SHORT_FORMS = ("a device without a limit", "a parent without workloadRef", "a composite group without workloadRef")


@pytest.mark.parametrize("name", SHORT_FORMS)
def test_a_short_form_is_played_in_a_trace_and_refused_as_a_manifest(name: str, tmp_path: Path) -> None:
    (manifest,) = [document(case) for case in OBJECTS if case.name == name]
    added = {"t": 0, "add": manifest}
    (tmp_path / "t.jsonl").write_text(f"{json.dumps(HEADER)}\n{json.dumps(added)}\n")
    (tmp_path / "m.json").write_text(json.dumps(manifest))
    assert gangsched("replay", str(tmp_path / "t.jsonl")).exit_code == 0
    assert refused(gangsched("run", "-f", str(tmp_path / "m.json")))


@pytest.mark.quick(every=8)
@pytest.mark.parametrize("case", [case for case in OBJECTS if case.name not in SHORT_FORMS], ids=attrgetter("name"))
def test_a_bad_object_is_refused_in_a_trace_too(case: Case, tmp_path: Path) -> None:
    label, rest = case.want.split(": ", 1)[1].split(": ", 1)
    added = {"t": 0, "add": document(case)}
    (tmp_path / "t.jsonl").write_text(f"{json.dumps(HEADER)}\n{json.dumps(added)}\n")
    line = refused(gangsched("replay", str(tmp_path / "t.jsonl")))
    assert line.startswith(f"{tmp_path}/t.jsonl:2: {label}: add.{rest}".replace("add.`", "`add.")), line


@pytest.mark.quick(every=8)
@pytest.mark.parametrize("case", OBJECTS, ids=attrgetter("name"))
def test_a_bad_object_in_a_recording_is_refused_for_its_shape_and_played_otherwise(case: Case, tmp_path: Path) -> None:
    step = {"op": "create", "object": document(case)}
    scenario = {"format": "gangsched conformance v1", "name": "s", "config": {}, "steps": [step]}
    (tmp_path / "s.json").write_text(json.dumps({**scenario, "records": [{"op": "create", "t": 0}]}))
    result = gangsched("conform", str(tmp_path / "s.json"))
    if result.exit_code == 2:
        assert refused(result).startswith(f"{tmp_path}/s.json: s: steps[0]: ")
    else:
        assert not any(shape in case.want for shape in SHAPE), result.stdout
        assert result.stderr == ""


@pytest.mark.quick(every=8)
@pytest.mark.parametrize(("content", "want"), FILES.values(), ids=FILES)
def test_a_bad_configuration_is_refused_wherever_one_may_be_given(
    content: str | bytes, want: str, tmp_path: Path
) -> None:
    path = tmp_path / "scheduler.yaml"
    path.write_bytes(content if isinstance(content, bytes) else content.encode())
    for reader in ("run -c", "explain -c", "top -c", "replay -c", "config view -c", "conform -c"):
        if reader == "explain -c" and content == FILES["extenders"][0]:
            continue  # it answers, and lists the extenders as not judged
        line = refused(gangsched(*READERS[reader], str(path)))
        assert line.startswith(f"{path}{want}"), (reader, line)
