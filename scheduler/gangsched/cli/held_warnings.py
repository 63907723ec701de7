"""Keeps a command from printing a serving workload's caveats twice, as warnings and below its answer."""

from __future__ import annotations

import re
from collections.abc import Iterable

import click

from gangsched.api import Engine
from gangsched.cli.inputs import warn

_OF_OBJECT = re.compile(r"(?:.*?: )?(?P<label>[A-Z]\w*/\S+): (?P<rule>.*?)(?: \((?P<others>\d+) more\))?")
"""A warning such as ``FILE: KIND/NAME: RULE (2 more)``. Its caveat has neither the file nor the count."""


class HeldWarnings:
    """Holds back the warnings on a serving workload until the answer is known, or the command ends without one.

    Even a faultless workload of that sort has several long caveats. Other inputs get their warnings at once.
    """

    def __init__(self, output: str) -> None:
        self._is_for_screen = output in ("table", "wide")
        self._held: list[str] = []
        click.get_current_context().call_on_close(self.release)

    def add(self, engine: Engine, warnings: Iterable[str]) -> None:
        """Print or hold the warnings on the input of this engine."""
        self._held += warnings
        if not (self._held and self._is_for_screen and _has_serving_workload(engine)):
            self.release()

    def release(self, answer: str = "") -> None:
        """Print the warnings that the answer does not list as not judged."""
        caveats = " ".join(answer.partition("Not judged:")[2].split())
        held, self._held = self._held, []
        warn(each for each in held if not _is_among(each, caveats))


def _has_serving_workload(engine: Engine) -> bool:
    pods = (*engine.core.world.pods.values(), *engine.api_server.admission.held.values())
    return any(map(engine.decoder.context.kinds.is_grouped_by_reader, pods))


def _is_among(warning: str, caveats: str) -> bool:
    """Whether the caveats say the same, of as many objects. An answer about one job says nothing of the others."""
    match = _OF_OBJECT.fullmatch(warning)
    if match is None:
        return warning in caveats
    *texts_before_rule, _ = caveats.split(f": {match['rule']}")
    labels = {label for text in texts_before_rule for label in text.rpartition(". ")[2].split(", ")}
    return match["label"] in labels and len(labels) > int(match["others"] or 0)
