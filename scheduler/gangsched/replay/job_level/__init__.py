"""Replays a job table with one record for each job and no pods. Every output equals the engine's.

It makes the attempts that the engine makes under ``retry: on-release``, in the same order. Its scope is what
``allow_list`` accepts: it will never preempt, back off or hold Volcano sessions. Start reading at ``scheduler``.
"""
