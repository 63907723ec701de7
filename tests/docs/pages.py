"""Follows a page of the manual as a reader would."""

import re
import shlex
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
    text = text_of(page)
    return re.findall(rf"^```{language}\n(.*?)^```", text, re.DOTALL | re.MULTILINE)


def assert_shown(command, shown, result):
    """The output is as the page shows it. "…" stands for the rest of a line or, alone, for any lines."""
    lines = ("(?:.*\n)*" if line == "…" else re.escape(line + "\n").replace("…", ".*") for line in shown.splitlines())
    assert re.fullmatch("".join(lines), result.stdout), f"{command}\n{result.output}"
