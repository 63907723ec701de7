"""Measures finished runs, and judges their differences, goals and queues."""
