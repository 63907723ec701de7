"""A pytest plugin that tries each mutant against the tests that reach it. ``sample.py`` runs it in the mutated copy.

Pytest collects once, and each run is a fork of that process, so no mutant leaves anything behind for the next.
"""

import gc
import json
import math
import os
import sys
import threading
import time
from collections import Counter
from pathlib import Path

import pytest
from attrs import frozen
from hypothesis import Phase, settings

KILLED, SURVIVED, UNDECIDED, NOT_REACHED = "killed", "survived", "undecided", "not reached"
SURVEY_SECONDS = 60
"""CPU seconds after which a test without a mutant counts as an endless loop."""


@frozen
class Passed:
    """What one passing test cost in CPU seconds, and the numbers of the mutants that it reached."""

    cost: float
    reached: frozenset[int]


class Watchdog:
    """Ends this process once its CPU clock has passed ``deadline``.

    A timer would be simpler. But under ``ITIMER_VIRTUAL``, Linux's CPU clock advances in steps of up to 4 ms, which
    fails the tests of the benchmarks, and ``ITIMER_REAL`` belongs to pytest-timeout.
    """

    def __init__(self):
        self.deadline = math.inf
        threading.Thread(target=self._watch, daemon=True).start()

    def _watch(self, cpu_clock=time.process_time, sleep=time.sleep):  # bound here, because tests replace both
        while cpu_clock() < self.deadline:
            sleep(0.25)
        os._exit(1)


class Trial:
    """Writes a line for each mutant to ``output``. ``switches`` is the module that the mutated files read."""

    def __init__(self, switches, descriptions, seconds, output):
        self._switches, self._descriptions, self._seconds, self._output = switches, descriptions, seconds, output
        self._surveyed = {}
        self._passes_alone = {}
        self._last_kill = {}
        self._has_failed = False
        self.verdicts = Counter()

    def pytest_collection(self):
        """Keep Hypothesis from shrinking a failing example, which would only cost time."""
        settings.register_profile("mutants", settings(), phases=[Phase.explicit, Phase.generate])
        settings.load_profile("mutants")

    def pytest_runtest_logreport(self, report):
        self._has_failed |= report.failed

    def pytest_runtestloop(self, session):
        if session.testsfailed:
            return None  # pytest reports the errors of the collection
        gc.freeze()  # a collection in a fork would copy every page
        self._survey(session.items)
        for number, description in enumerate(self._descriptions):
            verdict, killer = self._judge(number)
            self.verdicts[verdict] += 1
            print(f"{verdict}: {description}" + (f" ({killer.nodeid})" if killer else ""), file=self._output)
        return True

    def _survey(self, tests):
        """Run the tests without a mutant, to learn what each costs and reaches."""
        while tests:
            passed, failed = self._run(tests)
            self._surveyed.update(zip(tests, passed, strict=False))
            if failed:
                print(f"left out, because it fails without a mutant: {failed.nodeid}", file=sys.stderr)
            tests = tests[len(passed) + 1 :]

    def _judge(self, number):
        """Return the mutant's verdict, and the test that killed it or None."""
        tests = self._most_promising_first([test for test, run in self._surveyed.items() if number in run.reached])
        if not tests:
            return NOT_REACHED, None
        while tests:
            passed, failed = self._run(tests, mutant=number, seconds=self._seconds)
            if not failed:
                return (SURVIVED if len(passed) == len(tests) else UNDECIDED), None
            if failed not in self._passes_alone:
                self._passes_alone[failed] = self._run([failed])[1] is None
            if self._passes_alone[failed]:
                self._last_kill[failed] = number
                return KILLED, failed
            tests = tests[len(passed) + 1 :]
        return SURVIVED, None

    def _most_promising_first(self, tests):
        """Start with the latest killers, because neighbouring mutants often break the same test.

        Then take cheap tests that reach little code, and put off the further cases of one test function.
        """
        price = {test: self._surveyed[test].cost * len(self._surveyed[test].reached) for test in tests}
        cases_seen = Counter()
        for test in sorted(tests, key=price.get):
            function = test.nodeid.partition("[")[0]
            cases_seen[function] += 1
            price[test] *= cases_seen[function]
        return sorted(tests, key=lambda test: (-self._last_kill.get(test, -1), price[test]))

    def _run(self, tests, mutant=None, seconds=math.inf):
        """Run tests in a fork until one fails or the time is over. Return a ``Passed`` for each, and the failed one."""
        reader, writer = os.pipe()
        child = os.fork()
        if child == 0:
            try:
                self._run_in_fork(tests, mutant, seconds, pipe=os.fdopen(writer, "w", buffering=1))
            finally:
                os._exit(0)
        os.close(writer)
        passed, has_ended_well = [], False
        with os.fdopen(reader) as lines:
            for message in map(json.loads, lines):
                if has_ended_well := message is None:
                    break
                passed.append(Passed(cost=message["cost"], reached=frozenset(message["reached"])))
        os.waitpid(child, 0)
        return passed, None if has_ended_well else tests[len(passed)]

    def _run_in_fork(self, tests, mutant, seconds, pipe):
        """Write a line for each test that passes, and ``null`` at the end unless one fails or hangs."""
        self._switches.on = mutant
        watchdog = Watchdog()
        for test, following in zip(tests, [*tests[1:], None], strict=True):
            self._switches.reached.clear()
            time_limit = 2 + 5 * self._surveyed[test].cost if test in self._surveyed else SURVEY_SECONDS
            start = time.process_time()
            watchdog.deadline = start + time_limit
            test.ihook.pytest_runtest_protocol(item=test, nextitem=following)
            if self._has_failed:
                return
            print(json.dumps({"cost": time.process_time() - start, "reached": [*self._switches.reached]}), file=pipe)
            if time.process_time() > seconds:
                break
        print(json.dumps(None), file=pipe)


def main(job):
    """Try the job's mutants. Returns 0 if all were killed, 1 if not, and 2 if pytest could not run the tests."""
    # Pytest's own output goes to a log, which is shown only if it cannot run the tests.
    with os.fdopen(os.dup(1), "w", buffering=1) as output, open("pytest.log", "w+", encoding="utf-8") as log:
        os.dup2(log.fileno(), 1)
        trial = Trial(__import__(job["switches"]), job["mutants"], seconds=job["seconds"], output=output)
        options = ["-q", "--assert=plain", "--tb=line", "--basetemp=pytest", "-pno:cacheprovider"]
        if pytest.main([*options, *job["tests"]], plugins=[trial]) != pytest.ExitCode.OK:
            sys.stdout.flush()
            log.seek(0)
            print(log.read(), file=sys.stderr)
            return 2
        print(", ".join(f"{count} {verdict}" for verdict, count in trial.verdicts.most_common()), file=output)
    return 0 if trial.verdicts[KILLED] == len(job["mutants"]) else 1


if __name__ == "__main__":
    sys.exit(main(json.loads(Path(sys.argv[1]).read_text(encoding="utf-8"))))
