"""Hold a value against the one that a release recorded."""

import json
import math
from pathlib import Path


def holds(old, new, where):
    """All of the old value is in the new one. New keys are welcome."""
    if isinstance(old, dict):
        assert isinstance(new, dict), f"{where}: is no longer a mapping"
        for key, value in old.items():
            assert key in new, f"{where}: {key} is gone"
            holds(value, new[key], f"{where}|{key}")
    elif isinstance(old, list):
        assert isinstance(new, list) and len(old) == len(new), f"{where}: had {len(old)} items, and is {new}"
        for number, pair in enumerate(zip(old, new)):
            holds(*pair, f"{where}|{number}")
    elif isinstance(old, float) and isinstance(new, int | float):
        assert math.isclose(old, new, rel_tol=1e-6), f"{where}: was {old}, is {new}"
    else:
        assert old == new, f"{where}: was {old!r}, is {new!r}"


def recorded(name):
    return json.loads(Path("recorded.json").read_text(encoding="utf-8"))[name]
