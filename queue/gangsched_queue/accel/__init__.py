"""The PreEnqueue cache. It changes no result, and ``Settings(oracle=True)`` switches it off.

The plain rule checks every member each time a member arrives, so filling a gang of n pods costs n²/2 checks. The cache
needs about n. Start with ``cached_pre_enqueue``.
"""
