"""Reads YAML with line numbers, for configurations and manifests."""
