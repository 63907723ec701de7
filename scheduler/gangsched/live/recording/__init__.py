"""Saves what a real cluster has: one moment as a dump, or its changes as a trace. It never writes to the cluster."""
