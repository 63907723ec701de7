"""Caches how a group fits each topology placement."""
