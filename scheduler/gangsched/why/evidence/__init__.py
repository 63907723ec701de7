"""What the input shows beyond the model: a cluster's conditions and events, and what would hinder a job there."""
