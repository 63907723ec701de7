"""Follow the README's examples as a reader would, in a checkout in which its run command has made .venv.

    python3 .ci/readme_examples.py

The tests compare the examples' output, but they have every extra. Here an example fails if it needs a package that the
README does not install, or if it warns. This writes the README's files into the current folder.
"""

import os
import re
import shlex
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

STEP = re.compile(
    r"Save this as `(?P<file>[^`]+)`:\s+^```\w+\n(?P<content>.*?)^```"
    r"|^```python\n(?P<python>.*?)^```"
    r"|^\$ (?P<console>[^\n]+)"
    r"|`(?P<inline>(?:pip install \w|pytest )[^`]*)`",
    re.DOTALL | re.MULTILINE,
)


def commands(readme: str) -> Iterator[list[str]]:
    """Yield the README's commands and programs in order, and save its files on the way."""
    for step in STEP.finditer(readme):
        if step["file"]:
            Path(step["file"]).write_text(step["content"], encoding="utf-8")
        elif step["python"]:
            yield ["python", "-W", "error", "-c", step["python"]]
        else:
            yield shlex.split(step["console"] or step["inline"])


def main() -> None:
    environment = {**os.environ, "PYTEST_ADDOPTS": "-W error::pytest.PytestWarning"}
    unused = {"gangsched", "python", "pip", "pytest"}
    for program, *arguments in commands(Path("README.md").read_text(encoding="utf-8")):
        print("$", shlex.join([program, *arguments]), flush=True)
        done = subprocess.run([f".venv/bin/{program}", *arguments], env=environment, stderr=subprocess.PIPE, text=True)
        sys.stderr.write(done.stderr)
        has_waiting_pods = program == "gangsched" and done.returncode == 1 and "Traceback" not in done.stderr
        if done.returncode and not has_waiting_pods:
            sys.exit(f"README.md: that example ended with exit code {done.returncode}")
        if program == "python" and done.stderr:
            sys.exit("README.md: that example logged a warning")
        unused.discard(program)
    if unused:
        sys.exit(f"README.md: found no example that runs {' or '.join(sorted(unused))}")


if __name__ == "__main__":
    main()
