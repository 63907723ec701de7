"""Searches columns in node order: for node sampling, upstream's node order and plugins without columns."""
