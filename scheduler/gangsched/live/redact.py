"""Removes what may hold credentials from every object, as soon as it is read. No scheduler needs any of it."""

from __future__ import annotations

import re

from gangsched.live.client import Manifest
from gangsched.manifests.server import trimmed_pod

_CONTAINER = ("name", "image", "ports", "resources", "restartPolicy")
"""What is kept. Commands and values also hide in probes, hooks and fields that future versions add."""

_DROPPED_ANNOTATION = re.compile(r"last-?applied|/applied$|/original$|/change-cause$", re.IGNORECASE)
"""Copies of the manifest, and the command line that changed it, such as ``kubectl set env``."""
_EMBEDDED_CONTAINER = re.compile(r"""\b(env|command|args)\\?["']?\s*:""")


def redacted(manifest: Manifest) -> Manifest:
    """May change ``manifest`` itself."""
    _metadata(manifest)
    kind, spec = manifest["kind"], manifest.get("spec") or {}
    if kind == "Pod":
        _pod_spec(spec)
        return dict(trimmed_pod(manifest))
    if kind == "PersistentVolume":
        _volume(spec)
    elif kind == "StorageClass":
        manifest.pop("parameters", None)
        manifest.pop("mountOptions", None)
    elif kind == "VolumeAttachment":
        _volume(spec["source"].get("inlineVolumeSpec") or {})
        (manifest.get("status") or {}).pop("attachmentMetadata", None)
    elif template := spec.get("template"):
        _metadata(template)
        _pod_spec(template.get("spec") or {})
    return manifest


def _metadata(holder: Manifest) -> None:
    meta = holder.get("metadata") or {}
    meta.pop("managedFields", None)
    for name, text in list((meta.get("annotations") or {}).items()):
        if _DROPPED_ANNOTATION.search(name) or _EMBEDDED_CONTAINER.search(text):
            del meta["annotations"][name]


def _pod_spec(spec: Manifest) -> None:
    spec.pop("ephemeralContainers", None)
    for field in ("containers", "initContainers"):
        if spec.get(field):
            spec[field] = [{name: each[name] for name in _CONTAINER if name in each} for each in spec[field]]
    for volume in spec.get("volumes") or ():
        _volume(volume)


def _volume(volume: Manifest) -> None:
    volume.pop("mountOptions", None)
    volume.pop("gitRepo", None)
    (volume.get("csi") or {}).pop("volumeAttributes", None)
    (volume.get("flexVolume") or {}).pop("options", None)
