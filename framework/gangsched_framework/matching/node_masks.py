"""Node selectors for all nodes at once. Each function returns a new mask, with an entry for each row of the node table.

This is the one fast form of ``selectors``. It reads a column for each label, and not one node of each class, because a
selector that names hosts or racks makes almost every node a class of its own.
"""

from __future__ import annotations

from collections.abc import Iterable
from functools import reduce

import numpy as np

from gangsched_framework.columns import Mask
from gangsched_framework.matching.selectors import NAME_FIELD, NodeTerm, Test, compile_node_terms
from gangsched_framework.pod_spec import PodSpec, Requirement
from gangsched_framework.state.node_classes import LabelColumn, NodeClasses


def required_mask(spec: PodSpec, classes: NodeClasses) -> Mask:
    """The nodes that match both the pod's ``nodeSelector`` and its required node affinity."""
    required = None if spec.node_affinity is None else spec.node_affinity.required
    mask = classes.every(True) if required is None else any_term_mask(compile_node_terms(required), classes)
    for key, value in (spec.node_selector or {}).items():
        mask &= classes.label(key).among((value,))
    return mask


def any_term_mask(terms: Iterable[NodeTerm], classes: NodeClasses) -> Mask:
    """The nodes for which ``matches_any`` holds."""
    masks = [term_mask(term, classes) for term in terms]
    return reduce(np.logical_or, masks) if masks else classes.every(False)


def term_mask(term: NodeTerm, classes: NodeClasses) -> Mask:
    """The nodes for which ``term.matches`` holds."""
    if term.empty or term.errors:
        return classes.every(False)
    masks = [
        _requirement_mask(requirement, test, classes.label(requirement.key))
        for requirement, test in zip(term.expressions, term.tests, strict=True)
    ]
    for key, value, must_equal in term.fields:
        # Fields other than the name are unknown and read as the empty text.
        equal = classes.names.among((value,)) if key == NAME_FIELD else classes.every(value == "")
        masks.append(equal if must_equal else ~equal)
    return reduce(np.logical_and, masks)


def _requirement_mask(requirement: Requirement, test: Test, column: LabelColumn) -> Mask:
    match requirement.operator:
        case "In":
            return column.among(requirement.values)
        case "NotIn":
            return ~column.among(requirement.values)
        case "Exists":
            return column.present()
        case "DoesNotExist":
            return ~column.present()
        case _:  # Gt or Lt
            return column.among(value for value in column.numbers if test({requirement.key: value}))
