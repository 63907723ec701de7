"""Tries changes on a copy of a cluster, for ``gangsched whatif`` and ``Engine.whatif``."""
