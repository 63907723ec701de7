"""Follows a page of the manual as a reader would."""

import code
import contextlib
import io
import os
import re
import shlex
import subprocess
import sys
from pathlib import Path

from tests.scheduler.cli.command import gangsched

ROOT = Path(__file__).resolve().parents[2]


def text_of(page):
    """The text of a page, or with ``PAGE#ANCHOR`` of that second-level section."""
    path, _, anchor = page.partition("#")
    text = (ROOT / path).read_text(encoding="utf-8")
    if not anchor:
        return text
    (section,) = (each for each in text.split("\n## ") if anchor_of(each.partition("\n")[0]) == anchor)
    return section


def anchor_of(heading):
    return re.sub(r"[^\w -]", "", heading).lower().replace(" ", "-")


def follow(page):
    """Save and edit files in the current folder as the page says. Yield each command, its shown output and result."""
    text = text_of(page)
    for before, language, body in re.findall(r"(.*?)^```(\w*)\n(.*?)^```", text, re.DOTALL | re.MULTILINE):
        before = " ".join(before.split())
        if saved := re.search(r"[Ss]ave this as `([^`]+)`:$", before):
            Path(saved[1]).write_text(body, encoding="utf-8")
        elif edit := re.search(r"under the first `([^`]+)` of `([^`]+)`:$", before):
            line, file = edit[1] + "\n", Path(edit[2])
            file.write_text(file.read_text(encoding="utf-8").replace(line, line + body, 1), encoding="utf-8")
        elif language == "console":
            command, _, shown = body.partition("\n")
            yield command, shown, gangsched(*shlex.split(command.removeprefix("$ gangsched ")))


def blocks(page, language):
    """The text of each of the page's code blocks in that language."""
    found = re.findall(r"^```(\w*)\n(.*?)^```", text_of(page), re.DOTALL | re.MULTILINE)
    return [body for its_language, body in found if its_language == language]


def is_shown(shown, printed):
    """Whether the output is as the page shows it. "…" stands for the rest of a line or, alone, for any lines."""
    lines = ("(?:.*\n)*" if line == "…" else re.escape(line + "\n").replace("…", ".*") for line in shown.splitlines())
    return re.fullmatch("".join(lines), printed) is not None


def assert_shown(command, shown, result):
    assert is_shown(shown, result.stdout), f"{command}\n{result.output}"


class Prompt(code.InteractiveConsole):
    """Python's prompt, which ends a compound statement only at a blank line. This one raises its errors."""

    def showtraceback(self, *_, **__):
        raise sys.exception()

    showsyntaxerror = showtraceback

    def paste(self, block):
        """Type each line and a last Enter. Return what appears, including the values that the prompt echoes."""
        with contextlib.redirect_stdout(io.StringIO()) as printed:
            for line in block.splitlines():
                self.push(line)
            assert not self.push(""), "the prompt waits for more"
        return printed.getvalue()


def assert_pasted(page):
    """Paste the page's Python into one prompt. Each block prints the text block directly after it, or nothing."""
    examples = re.findall(r"^```python\n(.*?)^```\n(?:\n```text\n(.*?)^```)?", text_of(page), re.DOTALL | re.MULTILINE)
    assert examples
    prompt = Prompt()
    for block, shown in examples:
        printed = prompt.paste(block)
        assert is_shown(shown, printed), f"{block}\n{printed}"


def assert_benchmark_shown(section):
    """Save the section's test and run pytest. It prints the shown lines, except for the times and their order."""

    def without_times(lines):
        timed = r"[\d,]+\.\d+|[\d,]+(?= \w+/s)|(?<=p\d\d )[\d,]+"  # a fraction, a rate or a percentile
        return {" ".join(re.sub(timed, "", line).split()) for line in lines}

    assert list(follow(section)) == []
    (shown,) = blocks(section, "")
    # pytest-benchmark times nothing if it finds the variables of an xdist worker.
    environment = {name: value for name, value in os.environ.items() if not name.startswith("PYTEST_XDIST")}
    printed = subprocess.check_output([sys.executable, "-m", "pytest"], text=True, env=environment)
    assert without_times(shown.splitlines()) - {"…"} <= without_times(printed.splitlines()), printed
