"""Who is next: the scheduling queue of pods and whole PodGroup trees.

``scheduling_queue.SchedulingQueue`` is the one door. Behind it stands one file per container.
"""
