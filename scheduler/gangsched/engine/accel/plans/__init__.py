"""Plans the nodes for a run of identical pods in one step."""
