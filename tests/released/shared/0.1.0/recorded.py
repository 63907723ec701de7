"""Hold today's answers against recorded.json."""

import contextlib
import io
import json
import math
import shlex
from pathlib import Path

from gangsched.cli.main import main


def holds(old, new, where):
    """All of the old answer is in the new one. New keys are welcome; "*" stands for any value."""
    if isinstance(old, dict):
        assert isinstance(new, dict), f"{where}: no longer a mapping"
        for key, value in old.items():
            assert key in new, f"{where}: {key} is gone"
            holds(value, new[key], f"{where}|{key}")
    elif isinstance(old, list):
        assert isinstance(new, list) and len(old) == len(new), f"{where}: had {len(old)} items"
        for number, pair in enumerate(zip(old, new)):
            holds(*pair, f"{where}|{number}")
    elif isinstance(old, float) and isinstance(new, int | float):
        assert math.isclose(old, new, rel_tol=1e-4, abs_tol=2e-3), f"{where}: was {old}, is {new}"
    else:
        assert old in ("*", new), f"{where}: was {old!r}, is {new!r}"


def same(name, answer):
    holds(json.loads(Path("recorded.json").read_text(encoding="utf-8"))[name], json.loads(json.dumps(answer)), name)


def command(line, code=0):
    """What the command prints. It runs in this process, which saves a second each time."""
    with contextlib.redirect_stdout(io.StringIO()) as out:
        try:
            main(shlex.split(line))
        except SystemExit as end:
            assert (end.code or 0) == code, f"{line}: exit {end.code}"
    return out.getvalue()


def answer(line, code=0):
    return json.loads(command(f"{line} -o json", code))
