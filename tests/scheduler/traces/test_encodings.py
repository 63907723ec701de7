"""A table that is not UTF-8 opens with one warning, and an error that follows from its encoding names that cause."""

import json

import pytest

from gangsched import GangschedError, replay_trace

HEADER = "name,queue,submit,duration,gpus\n"
CAUSE = r"line \d is not UTF-8, which may be the cause, so save the file as UTF-8$"


@pytest.fixture
def saved(tmp_path):
    def save(content, name="jobs.csv"):
        (tmp_path / name).write_bytes(content if isinstance(content, bytes) else content.encode("cp1252"))
        return tmp_path / name

    return save


@pytest.mark.parametrize(
    "first, second",
    [
        ("a,café".encode(), "modè".encode()[:-1] + ",café".encode()),
        ("a,学习".encode("gbk"), "训练,学习".encode("gbk")),
        ("a,café".encode("cp1252"), "modè,café".encode("cp1252")),
    ],
    ids=["a cut character", "GBK", "Windows-1252"],
)
def test_a_byte_that_is_not_utf8_splits_no_queue(saved, first, second):
    run = replay_trace(saved(HEADER.encode() + b"%b,0,9,1\n%b,0,9,1\n" % (first, second)), "1x8gpu", quiet=True)
    assert len({job["queue"] for job in run.jobs}) == 1


def test_one_warning_names_the_first_such_line_and_saving_as_utf8_cures_it(saved):
    text = f"{HEADER}a,b,0,9,1\n" + "a,équipe,0,9,1\n" * 30
    run = replay_trace(saved(text), "1x8gpu", quiet=True)
    (warning,) = (each for each in run.summary["warnings"] if "UTF-8" in each)
    assert warning.endswith(
        r"jobs.csv:3: the line is not UTF-8, so names show escapes such as \xe9; save the file as UTF-8"
    )
    assert run.jobs[-1]["queue"] == r"\xe9quipe"
    cured = replay_trace(saved(text.encode()), "1x8gpu", quiet=True)
    assert (cured.jobs[-1]["queue"], "UTF-8" in str(cured.summary)) == ("équipe", False)


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16", "utf-16-le", "utf-16-be", "utf-32"])
def test_every_form_of_unicode_is_read_without_a_warning(saved, encoding):
    run = replay_trace(saved(f"{HEADER}a,équipe,0,9,1\n".encode(encoding)), "1x8gpu", quiet=True)
    assert (run.jobs[0]["queue"], run.summary.get("warnings")) == ("équipe", None)


JOB = {"submit": 0, "duration": 9, "gpus": 1, "queue": "équipe"}
FOLLOW_FROM_IT = {
    "a column that is not found": ("Jobs\nsubmit,Durée,gpus\n0,9,1\n", "duration=Durée", ":2: .*has no column"),
    "a no-break space in a header": ("submit,run\u00a0time,gpus\n0,9,1\n", None, ":1: .*has no durations"),
    "a no-break space in a number": ("submit;duration;gpus\n0;9;1\n0;3\u00a0600;1\n", None, ":3: duration"),
    "JSON Lines": (json.dumps(JOB, ensure_ascii=False), None, ":1: .*JSON"),
    "an indented JSON list": (json.dumps([JOB], ensure_ascii=False, indent=1), None, ":6: .*JSON"),
}


@pytest.mark.parametrize("case", FOLLOW_FROM_IT)
def test_an_error_that_follows_from_the_encoding_names_it(saved, case):
    text, columns, error = FOLLOW_FROM_IT[case]
    with pytest.raises(GangschedError, match=f"{error}.*{CAUSE}") as caught:
        replay_trace(saved(text), "1x8gpu", columns=columns, quiet=True)
    assert str(caught.value).count("may be the cause") == 1
    assert replay_trace(saved(text.encode()), "1x8gpu", columns=columns, quiet=True).jobs


def test_an_error_in_a_node_table_names_it_too(saved):
    nodes = saved("name;gpus;memory_mib\ng1;8;512\u00a0000\n", "nodes.csv")
    with pytest.raises(GangschedError, match=f"nodes.csv:2: memory_mib.*{CAUSE}"):
        replay_trace([JOB], nodes, quiet=True)


def test_a_header_that_is_not_found_names_it(saved):
    with pytest.raises(GangschedError, match=r":1: found bytes that are not UTF-8 .*save the file as UTF-8"):
        replay_trace(saved("Début,Durée,Cartes\n0,9,1\n"), "1x8gpu", quiet=True)


def test_an_error_in_another_line_does_not_blame_the_encoding(saved):
    with pytest.raises(GangschedError, match=":3: duration") as caught:
        replay_trace(saved(f"{HEADER}a,équipe,0,9,1\nb,c,0,long,1\n"), "1x8gpu", quiet=True)
    assert "UTF-8" not in str(caught.value)
