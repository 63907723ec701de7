"""The result of a check whose change holds a queue that cannot even be loaded, so that nothing can be replayed."""

from __future__ import annotations

import os
from collections.abc import Callable
from functools import wraps
from typing import Any

from gangsched.cli.inputs import warn
from gangsched.cli.output import narrow_width, print_document, print_text
from gangsched.documents import markdown
from gangsched.documents.narrow import wrapped
from gangsched.queue_check import QueueCheck, QueueRefused

_VERDICT = "The check FAILS, because the queues are invalid. No job was judged."


def reporting_refused_queues[**Parameters](command: Callable[Parameters, int]) -> Callable[Parameters, int]:
    """Decorate a CLI command so that invalid queue objects count as a failed check, and not as an input error.

    If the command raises QueueRefused, the wrapper prints that the check fails and why, and returns exit code 1.
    """

    @wraps(command)
    def reporting(*args: Parameters.args, **options: Parameters.kwargs) -> int:
        try:
            return command(*args, **options)
        except QueueRefused as refused:
            _print(refused.check, str(options["output"]), is_whatif="fail_on" in options)
            if report := options.get("report"):
                earlier = (
                    "; the file of that name is from an earlier run, and is not about this change"
                    if os.path.exists(str(report))
                    else ""
                )
                warn([f"{report} was not written, because nothing was replayed{earlier}"])
            return 1

    return reporting


def _print(check: QueueCheck, output: str, *, is_whatif: bool) -> None:
    if output in ("json", "yaml"):
        print_document(_document(check, is_whatif=is_whatif), output)
    elif output == "markdown":
        print_text(f"{markdown.bold(_VERDICT)}\n\n{markdown.bullets(check.lines())}")
    else:
        text = "\n\n".join([_VERDICT, *check.lines()])
        print_text(wrapped(text, narrow_width()), err=output == "csv")


def _document(check: QueueCheck, *, is_whatif: bool) -> dict[str, Any]:
    if is_whatif:
        return {"failOn": {"queues": [each.object for each in check.failures]}, "queueCheck": check.document()}
    return {"goals_met": False, "queue_check": check.document()}
