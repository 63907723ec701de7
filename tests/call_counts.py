"""Measures work in function calls or lines, which do not depend on the machine's load."""

import cProfile
import pstats
import sys
from collections import Counter


def calls_of(work):
    with cProfile.Profile() as profile:
        work()
    return pstats.Stats(profile).total_calls


def lines_of(work):
    """Count the lines that each function of gangsched runs. Calls alone would miss a loop that grows."""
    lines = Counter()

    def on_line(frame, _event, _argument):
        lines[frame.f_code] += 1
        return on_line

    def on_call(frame, _event, _argument):
        return on_line if frame.f_globals.get("__name__", "").startswith("gangsched") else None

    before = sys.gettrace()
    sys.settrace(on_call)
    try:
        work()
    finally:
        sys.settrace(before)
    by_name = Counter()
    for code, count in lines.items():
        by_name[code.co_qualname] += count
    return by_name
