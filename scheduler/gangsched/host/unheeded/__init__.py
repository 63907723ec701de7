"""Warns of what Queues, jobs and configurations state in vain. Every route asks ``check``, and has no copy of it."""
