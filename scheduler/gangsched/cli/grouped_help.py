"""Commands whose ``--help`` lists the options under headings."""

from __future__ import annotations

from collections.abc import Mapping
from typing import ClassVar

import click

SCHEDULING = "--policy --retry --config --plugin --plugin-arg --feature-gates --group-scheduling"


class GroupedHelp(click.Command):
    """A subclass gives ``headings``: each title with its flags. A flag that the command lacks is left out."""

    headings: ClassVar[Mapping[str, str]]

    def format_options(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        options = [each for each in self.get_params(ctx) if isinstance(each, click.Option)]
        records = {each.opts[-1]: record for each in options if (record := each.get_help_record(ctx))}
        for title, flags in self.headings.items():
            if rows := [records.pop(flag) for flag in flags.split() if flag in records]:
                with formatter.section(title):
                    formatter.write_dl(rows)
        with formatter.section("Other options"):
            formatter.write_dl(list(records.values()))
