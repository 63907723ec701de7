"""The remedies of an answer as a user reads them, and the shell lines that they are expected to have."""

import json

from tests.scheduler.why.manifests import loaded

HERE = "--namespace=default"
AGAIN = "(delete the job and submit it again)"


def texts(*manifests, name="j", config=None):
    return [each.text for each in loaded(*manifests, config=config).why(name).remedies]


def remedy(kind, *manifests, name="j", config=None):
    """The remedy of that kind, or None."""
    return next((each for each in loaded(*manifests, config=config).why(name).remedies if each.kind == kind), None)


def offer(kind, *manifests, name="j", config=None):
    """The text of the remedy of that kind, followed by its shell lines and its edits. Empty if it is not offered."""
    found = remedy(kind, *manifests, name=name, config=config)
    return [] if found is None else [found.text, *found.shell_lines(), *found.edits]


def compact(value):
    return json.dumps(value, separators=(",", ":"))


def patches(target, patch):
    """A list is a JSON patch, and a dict is a merge patch."""
    return f"kubectl patch {target} --type={'json' if isinstance(patch, list) else 'merge'} -p '{compact(patch)}'"


def in_manifest(names, *steps):
    """The sentence for an edit that no command makes. ``names`` are ``kind/name``, in the default namespace."""
    full = ", ".join(name.replace("/", "/default/") for name in names.split())
    return f"In your manifest of {full}: {'; '.join(steps)}"


def creates(manifest):
    return f"printf %s '{compact(manifest)}' | kubectl create -f -"


def add(path, value):
    return {"op": "add", "path": path, "value": value}


def replace(path, value):
    return {"op": "replace", "path": path, "value": value}


def expect(path, value):
    return {"op": "test", "path": path, "value": value}


def remove(path):
    return {"op": "remove", "path": path}
