"""Says which jobs did not start. The mean wait leaves them out, so a policy that strands jobs would look good."""

from __future__ import annotations

import re

from gangsched.documents.errors import printable
from gangsched.redaction.cells import replacements
from gangsched.replay.results.records import Records
from gangsched_framework.text import counted, listed

_BEGINNING = re.compile(r"[\d,]+ of [\d,]+ jobs? did not start \(")


def never_started(records: Records) -> str:
    """Return a clause that counts those jobs and names the first ones, or '' if every job has started.

    Reports and caches carry the clause, so it has the run folder's mark for a name that holds a credential.
    """
    jobs = records.whole_jobs
    names = [job.name or job.key for job in jobs if job.placed is None]
    if not names:
        return ""
    marks = replacements("name", (job.name for job in jobs))
    which = printable(listed([marks.get(name, name) for name in names]))
    them = "it" if len(names) == 1 else "them"
    return f"{len(names):,} of {counted(len(jobs), 'job')} did not start ({which}), so the mean wait leaves {them} out"


def is_never_started(warning: str) -> bool:
    """Return whether the warning is that clause. A run folder stores its warnings only as text."""
    return _BEGINNING.match(warning) is not None
