"""Replay a few events or rows, and keep the notes that the replay gives."""

from gangsched import replay_trace
from gangsched.replay.results.never_started import is_never_started
from tests.scheduler.replay.traces import HEADER, write

GPU = "nvidia.com/gpu"
DURATION = "gangsched.dev/duration"


def replayed(tmp_path, events, header=None, **options):
    """The replay of a native trace, every binding checked. ``warnings`` and ``notes`` call the file t.jsonl."""
    path = write(tmp_path / "t.jsonl", events, HEADER | (header or {}))
    return noted(path, f"{tmp_path}/", **{"check": True, **options})


def noted(trace, folder="", **options):
    """The replay, with its lines for stderr as ``notes``, and the warnings among them as ``warnings``."""
    lines = []
    replay = replay_trace(trace, on_note=lines.append, **options)
    replay.notes = [line.replace(folder, "") for line in lines]
    replay.warnings = [line.removeprefix("warning: ") for line in replay.notes if line.startswith("warning: ")]
    replay.other_warnings = but_never_started(replay.warnings)
    return replay


def but_never_started(warnings):
    """Leave out the warning that only names the jobs which did not start."""
    return [text for text in warnings if not is_never_started(text)]


def columns(rows, names):
    """Some columns of a table, without the namespace default in their cells."""

    def short(cell):
        return cell.replace("default/", "") if isinstance(cell, str) else cell

    return [tuple(short(row[name]) for name in names.split()) for row in rows]


def marked(manifest, **metadata):
    """The manifest with more metadata. Labels and annotations join those that it has."""
    own = manifest["metadata"]
    more = {key: own.get(key, {}) | value if isinstance(value, dict) else value for key, value in metadata.items()}
    return manifest | {"metadata": own | more}


def with_gpus(manifest, count):
    (container,) = manifest["spec"]["containers"]
    resources = container["resources"] | {"limits": {GPU: str(count)}}
    return manifest | {"spec": manifest["spec"] | {"containers": [container | {"resources": resources}]}}


def row(name, submit=0, duration=100, gpus=8, **more):
    return {"name": name, "submit": submit, "duration": duration, "gpus": gpus, **more}
