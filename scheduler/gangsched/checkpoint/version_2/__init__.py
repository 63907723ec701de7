"""Opens the checkpoints of version 2, which 2.0.0 wrote. Those of version 1 pass these steps after their own.

``stored`` rewrites the state before it is restored, and ``restored`` mends what only a built engine can tell.
"""
