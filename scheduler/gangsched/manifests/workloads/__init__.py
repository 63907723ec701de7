"""The workload kinds. Each has one module or folder, with a ``WorkloadKind`` that holds all its rules.

In a folder, ``pods.py`` expands a manifest, and ``failure.py`` says what a lost pod does to the job.

An expansion holds all that a workload wants. The host decides when each pod is created, and replaces victims. The
random suffix of a generated name is replaced by a five-digit counter.
"""
