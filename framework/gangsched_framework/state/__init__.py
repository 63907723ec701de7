"""Cluster state that plugins read: the node table, the group hierarchy and the snapshot of a cycle."""
