"""The queue's accelerators: the PreEnqueue cache, and ``suspending`` for skipped retries. They change no result.

The plain PreEnqueue checks every member each time a member arrives, so filling a gang of n pods costs n²/2 checks. The
cache needs about n, and ``Settings(oracle=True)`` switches it off. Start with ``cached_pre_enqueue``.
"""
