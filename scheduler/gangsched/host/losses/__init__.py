"""What follows when a job loses a pod to an eviction or a failure."""
