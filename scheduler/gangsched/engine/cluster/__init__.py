"""The engine's cache of the cluster, and the handle through which plugins read it."""
