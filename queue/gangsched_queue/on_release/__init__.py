"""The active queue under ``retry: on-release``, where rejected jobs keep their place and no timer runs.

Start with ``Backlog`` in ``backlog.py``. Its docstring names the other parts, and its ``pop`` has the rule.
"""
