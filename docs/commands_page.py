"""Builds the site's page of flags from each command's ``--help``."""

from collections.abc import Iterator

import click

from gangsched.cli.main import SUMMARIES, main

_WIDTH = 96  # fits a code block of the site
_INTRODUCTION = """\
# Flags of each command

This page is the `--help` of each command. [The command line](../docs/reference/commands.md) has the exit codes."""


def commands() -> Iterator[click.Context]:
    """A context for each command and subcommand, in the order of ``gangsched --help``."""
    root = click.Context(main, info_name="gangsched", terminal_width=_WIDTH, **main.context_settings)
    for summaries in SUMMARIES.values():
        for verb in summaries:
            yield from _with_subcommands(root, verb)


def _with_subcommands(parent: click.Context, name: str) -> Iterator[click.Context]:
    command = parent.command.get_command(parent, name)
    context = click.Context(command, parent, info_name=name)
    yield context
    for child in command.list_commands(context) if isinstance(command, click.Group) else ():
        yield from _with_subcommands(context, child)


def page() -> str:
    parts = [_INTRODUCTION]
    for title, summaries in SUMMARIES.items():
        rows = (f"| [`{verb}`](#gangsched-{verb}) | {summary} |" for verb, summary in summaries.items())
        parts.append("\n".join([f"| {title} | |", "|---|---|", *rows]))
    parts += [f"## {context.command_path}\n\n```text\n{context.get_help()}\n```" for context in commands()]
    return "\n\n".join(parts) + "\n"
