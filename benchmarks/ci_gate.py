"""Counts how often the benchmarking guide's CI gate fails unchanged code, and how often it catches a doubled cycle.

    python -m benchmarks.ci_gate FOLDER

FOLDER holds your benchmark tests, such as the guide's pack.py and test_pack.py. A trial compares two runs with a saved
one: a run whose cycles take twice the CPU time, and an unchanged run, which is saved for the next trial.
"""

import argparse
import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

from gangsched import Engine


def pytest_configure() -> None:
    """Double the CPU time of all cycles, in a run that loads this module as a pytest plugin."""
    run = Engine.run

    def run_slowly(engine: Engine) -> Any:
        start = time.process_time()
        reports = run(engine)
        end = start + 2 * (time.process_time() - start)
        while time.process_time() < end:
            pass
        return reports

    Engine.run = run_slowly


def has_regressed(folder: Path, *flags: str) -> bool:
    """Run the tests, and return whether the comparison failed. Any other failure ends the script."""
    command = [sys.executable, "-m", "pytest", "--benchmark-timer=time.process_time", *flags]
    environment = {**os.environ, "PYTHONPATH": str(Path(__file__).resolve().parent.parent)}
    done = subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True)
    if done.returncode and "Performance has regressed" not in done.stdout + done.stderr:
        sys.exit(done.stdout + done.stderr)
    return bool(done.returncode)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path)
    parser.add_argument("--gate", default="mean:40%")
    parser.add_argument("--trials", type=int, default=20)
    options = parser.parse_args()
    caught = false_alarms = 0
    with tempfile.TemporaryDirectory() as saved_runs:
        storage = f"--benchmark-storage={saved_runs}"
        gate = storage, "--benchmark-compare", f"--benchmark-compare-fail={options.gate}"
        has_regressed(options.folder, storage, "--benchmark-autosave")
        for trial in range(1, options.trials + 1):
            caught += has_regressed(options.folder, *gate, "-p", "benchmarks.ci_gate")
            false_alarms += has_regressed(options.folder, *gate, "--benchmark-autosave")
            print(f"{trial} trials: failed unchanged code {false_alarms} times, caught the slowdown {caught} times")


if __name__ == "__main__":
    main()
