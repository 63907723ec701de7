"""Measures memory in the entries of containers, which do not depend on the machine or on the allocator."""

import gc
from collections import Counter, deque
from types import FunctionType, ModuleType


def parts_of(obj):
    """What the object refers to, each with the name of its attribute or ''."""
    if isinstance(obj, FunctionType):
        return [("", cell) for cell in obj.__closure__ or ()]
    if isinstance(obj, dict):
        return [("", part) for item in obj.items() for part in item]
    slots = (name for cls in type(obj).__mro__ for name in getattr(cls, "__slots__", ()) if name[:2] != "__")
    named = {**getattr(obj, "__dict__", {}), **{name: getattr(obj, name, None) for name in slots}}
    return [*named.items()] or [("", part) for part in gc.get_referents(obj)]


def entries(engine, *, without):
    """How many items the containers hold that the engine can reach, by the attribute that leads to them.

    The walk ends at the attributes in ``without``.
    """
    sizes, seen, todo = Counter(), {}, deque([("", engine)])
    while todo:
        path, obj = todo.popleft()
        is_shared = isinstance(obj, str | int | type | ModuleType) or hasattr(obj, "cache_info")
        if id(obj) in seen or is_shared or path in without:
            continue
        seen[id(obj)] = obj
        if isinstance(obj, dict | list | set | deque):
            sizes[path] += len(obj)
        todo += ((f"{type(obj).__name__}.{name}" if name else path, part) for name, part in parts_of(obj))
    return sizes
