"""Workload kinds to the pods and groups their controllers create, one file a kind.

An expansion holds all that a workload wants. The host decides when each pod is created, and replaces victims. Where a
controller draws random characters for a name, five digits in order stand instead, as for any ``generateName``.

To add a kind, follow "Add a workload kind" in docs/design.md: a file here is only its first step.
"""
