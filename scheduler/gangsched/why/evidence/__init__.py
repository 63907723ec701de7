"""What the input shows beyond the model: a cluster's conditions and events, and rules that are not modelled."""
