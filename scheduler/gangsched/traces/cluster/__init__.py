"""Reads the cluster of a replay: its nodes and pools, their speeds and prices, and their outages."""
