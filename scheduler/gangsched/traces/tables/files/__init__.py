"""Turns each kind of file, such as CSV, Parquet, JSON or a scheduler's log, into a header and rows of cells."""
