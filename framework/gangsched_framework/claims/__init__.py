"""Volumes and devices: their API objects, and what the scheduler writes to them (docs/reference/inputs.md)."""
