"""The core: a sans-IO scheduler that takes objects and time, and gives decisions as values.

Start with ``scheduler.py``. ``kube/pod_cycle.py`` and ``kube/group_cycle.py`` each run one cycle. No file, socket,
thread, wall clock or randomness is used here.
"""
