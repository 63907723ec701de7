"""Accelerators. Each returns what the plain algorithm would compute, with less work."""
