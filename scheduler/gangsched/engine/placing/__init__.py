"""Finds a node for a pod, assumes it there, and commits or reverts the result."""
