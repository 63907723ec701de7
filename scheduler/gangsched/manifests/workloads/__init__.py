"""Expands each workload kind into the pods and groups that its controller creates. Each kind has one file.

An expansion holds all that a workload wants. The host decides when each pod is created, and replaces victims. The
random suffix of a generated name is replaced by a five-digit counter.

To add a kind, follow "Add a workload kind" in docs/contribute/design.md: a file here is only its first step.
"""
