"""Decides which cluster events move a waiting pod or group back to activeQ or backoffQ."""
