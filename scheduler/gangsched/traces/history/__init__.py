"""Turns what a real cluster ran, from a recording or a list, into the work that was submitted to it."""
