"""The version of this code. The installed metadata would be stale in an editable install after ``git pull``."""

__version__ = "2.3.0"
