"""sacct's default form gives the jobs of ``sacct -P``, or is refused if it has cut a value that the replay needs."""

import pytest

from gangsched import GangschedError, replay_trace

WIDTHS = {"JobID": -12, "JobName": 10, "Account": 10, "Submit": 19, "Elapsed": 10, "AllocTRES": 24, "State": 10}
"""A negative width aligns to the left."""
CELLS = ("7", "train", "vision", "2026-03-01T10:00:00", "01:00:00", "cpu=4,gres/gpu=2", "COMPLETED")
JOB = dict(zip(WIDTHS, CELLS, strict=True))
STEP = JOB | {"JobID": "7.batch", "JobName": "batch"}


def printed(cells, widths):
    """A line as Slurm prints it. It cuts a text to its width in bytes, but no duration."""
    parts = []
    for name, width in widths.items():
        text = cells[name].encode()
        if len(text) > abs(width) and name != "Elapsed":
            text = text[: abs(width) - 1] + b"+"
        parts.append(text.ljust(-width) if width < 0 else text.rjust(width))
    return b" ".join(parts) + b" \n"


@pytest.fixture
def replayed(tmp_path):
    def replay(*rows, widths=WIDTHS, has_ruler=True, **options):
        names, ruler = {name: name for name in widths}, {name: "-" * abs(width) for name, width in widths.items()}
        lines = [names, ruler, *rows] if has_ruler else [names, *rows]
        (tmp_path / "jobs.txt").write_bytes(b"".join(printed(cells, widths) for cells in lines))
        jobs = replay_trace(tmp_path / "jobs.txt", "1x8gpu", policy="fifo", quiet=True, **options).jobs
        return [(job["name"], job["queue"], job["duration"], job["gpus"]) for job in jobs]

    return replay


@pytest.mark.parametrize(
    "cells",
    [
        {"JobName": ""},
        {"JobName": "a b c"},
        {"JobName": "a very long name"},
        {"JobName": "modèle é"},
        {"JobName": "é a b cé cut inside a character"},
        {"JobName": 'say "a'},
        {"State": "CANCELLED by 1000"},
    ],
    ids=str,
)
def test_the_ruler_splits_a_row_whatever_its_free_text_is(replayed, cells):
    assert replayed(JOB | cells, STEP) == [("7", "vision", 3600, 2)]


def test_bytes_of_another_encoding_move_no_cell(replayed, tmp_path):
    replayed(JOB | {"JobName": "?? ?? ?? a"})
    path = tmp_path / "jobs.txt"
    path.write_bytes(path.read_bytes().replace(b"?", b"\xe9"))
    assert [(job["queue"], job["gpus"]) for job in replay_trace(path, "1x8gpu", quiet=True).jobs] == [("vision", 2)]


def test_a_long_run_pushes_the_next_cells_aside(replayed):
    assert replayed(JOB | {"Elapsed": "12-00:00:00"}) == [("7", "vision", 12 * 86_400, 2)]


def test_rows_beyond_the_lines_that_are_searched_for_a_header_are_read(replayed):
    names = [str(number) for number in range(150)]
    assert [job[0] for job in replayed(*(JOB | {"JobID": name} for name in names))] == names


def test_a_step_whose_id_is_cut_before_its_dot_is_no_job(replayed):
    job = JOB | {"JobID": "12345678_100", "Partition": "gpu"}
    step = STEP | {"JobID": "12345678_100.batch", "Partition": ""}
    assert [name for name, *_ in replayed(job, step, widths=WIDTHS | {"Partition": 10})] == ["12345678_100"]


@pytest.mark.parametrize(
    ("column", "cell", "width"),
    [
        ("Account", "vision-and-speech", 10),
        *(("AllocTRES", "billing=4,cpu=16,gres/gpu=16,mem=64G,node=2", width) for width in range(10, 43, 2)),
    ],
)
def test_a_cut_value_that_the_replay_needs_is_refused(replayed, column, cell, width):
    with pytest.raises(GangschedError, match=f"jobs.txt:3: {column}: .*which sacct has cut, .* sacct -P"):
        replayed(JOB | {column: cell}, widths=WIDTHS | {column: width})


def test_aligned_output_needs_its_ruler(replayed):
    with pytest.raises(GangschedError, match=r"jobs\.txt:1: .*without its line of dashes, .* sacct -P"):
        replayed(JOB, has_ruler=False)
