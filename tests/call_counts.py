"""Measures work in function calls, which do not depend on the machine's load."""

import cProfile
import pstats


def calls_of(work):
    with cProfile.Profile() as profile:
        work()
    return pstats.Stats(profile).total_calls
