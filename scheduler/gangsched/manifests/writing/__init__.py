"""Writes the framework's objects as manifests."""
