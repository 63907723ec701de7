"""Reads the lists and watches that kubectl has saved."""
