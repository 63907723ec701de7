"""Opens traces for the tests that read one without a replay. ``conftest.py`` closes their files after each test."""

from contextlib import ExitStack

from gangsched.traces import formats

OPEN_FILES = ExitStack()


def open_trace(complaints, *arguments, **keywords):
    OPEN_FILES.enter_context(complaints.open_files)
    return formats.open_trace(complaints, *arguments, **keywords)
