"""The queues of queues.yaml, and a short notation for an edit of them."""

from copy import deepcopy
from functools import cache
from pathlib import Path

import yaml

from gangsched import Engine
from gangsched.queue_check import QueueRefused, QueueSet, check_queues, failing_on_refusal


@cache
def _queues():
    return yaml.safe_load(Path(__file__).with_name("queues.yaml").read_text())["items"]


def edited(*steps):
    """The manifests by ``Kind/name`` after the steps.

    A step is an object's name, the path of a field, and its new value. None removes the field. The path "" means the
    whole object.
    """
    objects = {f"{each['kind']}/{each['metadata']['name']}": deepcopy(each) for each in _queues()}
    for name, path, value in steps:
        *outer, last = [name, *(int(step) if step.isdecimal() else step for step in path.split())]
        holder = objects
        for step in outer:
            holder = holder[step] if isinstance(step, int) else holder.setdefault(step, {})
        if value is None:
            del holder[last]
        else:
            holder[last] = deepcopy(value)
    return objects


@cache
def _empty_engine():
    return Engine(on_warning=lambda _text: None)


def queue_set(manifests):
    engine = _empty_engine().fork()  # a new engine costs far more
    engine.apply(list(manifests))
    return QueueSet.of(engine.decoder, engine.core)


@cache
def _unedited():
    return queue_set(_queues())


def check_of(*steps, nodes=()):
    """What the check finds if the steps are applied to a cluster."""
    try:
        with failing_on_refusal(is_check=True):
            after = queue_set(edited(*steps).values())
    except QueueRefused as refused:
        return refused.check
    return check_queues(_unedited(), after, nodes, kept=_unedited())
