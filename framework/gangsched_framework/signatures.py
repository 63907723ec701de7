"""Reads the parameters of a user's function or class."""

import inspect
from annotationlib import Format
from collections.abc import Callable


def signature_of(function: Callable[..., object]) -> inspect.Signature:
    """Return the signature, even if an annotation names a type that only a type checker imports.

    By default, ``inspect.signature`` evaluates the annotations, and raises NameError for such a type.
    """
    return inspect.signature(function, annotation_format=Format.FORWARDREF)
