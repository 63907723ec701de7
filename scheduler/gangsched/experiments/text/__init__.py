"""Puts the findings of a comparison or a sweep into sentences and tables."""
