"""Reads the jobs, nodes and queues of an engine, and what its scheduler finds when it tries a job."""
