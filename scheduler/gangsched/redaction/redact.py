"""Drops what may hold a credential from every object, as soon as it is read.

A built-in kind keeps only the fields in ``wanted_fields.txt``. Nobody has listed the fields of a user's kind, so it
loses those that are known to hold credentials.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Mapping
from functools import cache, partial
from importlib.resources import files
from typing import Any

from attrs import evolve

from gangsched.manifests.dumps.fields_of_others import fields_of_others
from gangsched.manifests.dumps.server import trimmed_pod
from gangsched.manifests.dumps.template_fields import recorded_fields
from gangsched.manifests.reading.own_annotations import FIELDS_OF_OTHERS, ROLLED_OUT_KINDS
from gangsched.manifests.reading.shapes import known_fields
from gangsched.manifests.workloads.editing import Manifest, put
from gangsched.manifests.workloads.spark.pods import settings_read
from gangsched.redaction.secrets import reveals_credentials

Filter = Callable[[Any], Any]
"""Returns what is kept of a value, which it does not change."""

_DROPPED_ANNOTATION = re.compile(r"last-?applied|/applied$|/original$|/change-cause$", re.IGNORECASE)
"""Annotations that hold a copy of the manifest, or the command that changed it, such as ``kubectl set env``."""
_EMBEDDED_CONTAINER = re.compile(r"""\b(env|command|args)\\?["']?\s*:""")


def redacted(manifest: Manifest) -> Manifest:
    """The manifest without the fields that may hold credentials. It may be changed in place."""
    name = type_name(manifest)
    if not is_built_in(manifest):
        _redact_metadata(manifest)
        _redact_users_spec(manifest.get("spec"))
        return manifest
    is_pod_of_cluster = name == "/Pod" and "status" in manifest  # trimming would give a hand-written pod a status
    kept = wanted_fields(name, trimmed_pod(manifest) if is_pod_of_cluster else manifest)
    if manifest["kind"] in ROLLED_OUT_KINDS:
        _note_fields_of_others(kept, manifest)
    return kept


def _note_fields_of_others(kept: Manifest, whole: Manifest) -> None:
    """Say which of a service's ``kept`` fields others have added, because the records that tell it are dropped."""
    if (of_others := fields_of_others(whole)) is not None:
        paths = (path for path in of_others.paths & recorded_fields(kept) if not any(map(reveals_credentials, path)))
        record = evolve(of_others, paths=frozenset(paths))
        put(kept, ("metadata", "annotations", FIELDS_OF_OTHERS), record.text())


def is_built_in(manifest: Manifest) -> bool:
    """Whether ``wanted_fields.txt`` lists the fields of the manifest's kind."""
    return type_name(manifest) in _types()


def wanted_fields(name: str, value: Mapping[str, Any]) -> Manifest:
    """Return the fields of the value that ``wanted_fields.txt`` lists for the type ``name``."""
    kept: Manifest = _types()[name](value)
    return kept


def failure_rules(workload: Manifest) -> Manifest:
    """What a recording keeps of a redacted workload."""
    return wanted_fields(f"rules/{type_name(workload)}", workload)


def type_name(manifest: Manifest) -> str:
    """``GROUP/Kind``, as ``wanted_fields.txt`` names a whole object."""
    return f"{manifest['apiVersion'].rpartition('/')[0]}/{manifest['kind']}"


@cache
def _types() -> dict[str, Filter]:
    text = files("gangsched.redaction").joinpath("wanted_fields.txt").read_text(encoding="utf-8")
    rows = (line.partition(":") for line in text.replace("\n ", " ").splitlines() if line and line[0] != "#")
    listed = {name: words.split() for names, _, words in rows for name in names.split()}
    fields: dict[str, dict[str, Filter | None]] = {name: {} for name in listed}
    types: dict[str, Filter] = {name: partial(_object, fields[name], known_fields(name)) for name in listed}
    types |= {"Annotations": _annotations, "SparkConf": _spark_conf, "IsSet": _is_set}
    for name, words in listed.items():
        for word in ("apiVersion", "kind", "metadata=ObjectMeta", *words) if "/" in name else words:
            field, _, inner = word.partition("=")
            if field.startswith("+"):
                fields[name] |= fields[field[1:]]
            elif inner.startswith("{"):
                fields[name][field] = partial(_map, types[inner[1:-1]])
            else:
                fields[name][field] = types[inner] if inner else None
    return types


def _object(wanted: dict[str, Filter | None], known: Collection[str], value: object) -> Any:
    if isinstance(value, list):
        return [_object(wanted, known, each) for each in value]
    if not isinstance(value, dict):
        return "" if isinstance(value, str) else value  # the reader reports the wrong type
    kept = {}
    for name, inner in value.items():
        if name in wanted:
            keep = wanted[name]
            kept[name] = inner if keep is None or inner is None else keep(inner)
        elif known and name not in known:
            kept[name] = None  # a newer release's field may change an answer, so the reader must still warn of it
    return kept


def _map(keep: Filter, value: object) -> Any:
    return {key: keep(each) for key, each in value.items()} if isinstance(value, dict) else None


def _is_set(value: object) -> Any:
    """For a field that is not modelled. The reader only warns if it is set."""
    return "dropped" if value else None


def _spark_conf(value: object) -> Any:
    return settings_read(value) if isinstance(value, dict) else None


def _annotations(value: object) -> Any:
    if not isinstance(value, dict):
        return None
    return {
        name: text
        for name, text in value.items()
        if not (_DROPPED_ANNOTATION.search(name) or _EMBEDDED_CONTAINER.search(str(text)))
    }


# --- users' kinds -----------------------------------------------------------------------------------------------------

_CONTAINER = ("name", "image", "ports", "resources", "restartPolicy")
_POD_PARTS = {
    **dict.fromkeys(("container", "initContainers", "sidecars"), "Container"),
    "affinity": "Affinity",
    "resourceClaims": "PodResourceClaim",
    "schedulingGates": "PodSchedulingGate",
    "topologySpreadConstraints": "TopologySpreadConstraint",
    "volumeClaimTemplates": "PersistentVolumeClaim",
    "volumes": "Volume",
}
"""The type in Kubernetes of each field of ``PodParts`` in ``wanted_fields.txt``."""
COMMANDS = {
    *("command", "args", "arguments", "javaOptions", "hadoopConf", "redisPassword"),
    *("entrypoint", "serveConfigV2", "rayStartParams", "storageUri"),
}
_PROBES_AND_COMMANDS = re.compile("(liveness|readiness|startup)Probe$|^(httpHeaders|commands|cmd|extraArgs)$", re.I)
_WORD = re.compile("[A-Z]+s?(?![a-z])|[A-Z]?[a-z]+")
"""A word of a field's name, in camelCase, snake_case, kebab-case or capitals."""
_ENVIRONMENT = re.compile(
    r".*(env|environ|environment)s?(var|variable|file|from|list|map|value|override|config|secret|param|parameter)?s?"
)
"""A word for environment variables. In lower case it may be a compound, such as ``dotenv`` or ``envfile``."""
_SPARK_SIZE = re.compile(
    r"\.(cores|memory\w*|instances|\w+Executors|enabled|amount|vendor|size)$|\.(selector|scheduler)\."
)
LABELS = re.compile("(labels|selectors?)$|^(matchExpressions|tolerations|taints)$", re.IGNORECASE)
"""The names of the fields that hold labels or select by them."""
_USER_KEYS = re.compile("(labels|selectors?|annotations|metadata|parameters)$", re.IGNORECASE)
"""Maps whose keys the user chooses. They are left as they are, since ``env`` is a common label."""


def is_pod_spec(value: Manifest) -> bool:
    """Whether this part of a user's kind is a pod's spec. A policy may have other entries under ``containers``."""
    containers, known = value.get("containers"), known_fields("Container")
    return isinstance(containers, list) and all(
        isinstance(each, dict) and ("image" in each or all(name in known for name in each)) for each in containers
    )


def pod_part(field: str, value: Any) -> Any:
    """Return what a pod keeps of a field such as ``volumes``, which a user's kind has outside a pod's spec.

    Return None if the field has another name or another form than in Kubernetes.
    """
    if field not in _POD_PARTS:
        return None
    known = known_fields(_POD_PARTS[field])
    items = value if isinstance(value, list) else [value]
    if not all(isinstance(each, dict) and all(name in known for name in each) for each in items):
        return None
    return wanted_fields("PodParts", {field: value})[field]


def has_pods(value: Any) -> bool:
    """Return whether the value contains a pod spec at any depth.

    A cluster dump keeps a field with such a value even if the field's name suggests a secret. For example, a custom
    resource may hold the pod template of its token server in a field named ``token-server``.
    """
    if isinstance(value, dict):
        return is_pod_spec(value) or any(map(has_pods, value.values()))
    return isinstance(value, list) and any(map(has_pods, value))


def holds_environment(name: str, value: Any) -> bool:
    """Return whether a field of a user's kind may hold environment variables, as a word of its name says.

    Plurals and common compounds such as ``envvar`` count too, but ``envoy`` does not.

    What decides a job's size or place stays: a boolean, a count such as ``numEnvs``, a role such as ``envRunners`` with
    its pod template, labels and selectors such as ``envLabels``, and a label or resource with a prefix, such as
    ``example.com/env``. Of a role, ``_only_roles`` drops the maps and lists beside the template. The maps that
    ``_USER_KEYS`` names are not searched, so a key ``env`` stays in them.
    """
    is_prefixed_key = "/" in name and isinstance(value, str)
    return _names_environment(name) and not (isinstance(value, int | float) or is_prefixed_key or has_pods(value))


def _names_environment(name: str) -> bool:
    return any(_ENVIRONMENT.fullmatch(word.lower()) for word in _WORD.findall(name)) and not LABELS.search(name)


def _only_roles(value: Any) -> Any:
    """Return the value without the maps and lists beside its pod templates, such as ``environment.variables``."""
    if isinstance(value, list):
        return [_only_roles(each) for each in value if has_pods(each)]
    of_pod = known_fields("PodSpec") if is_pod_spec(value) else ()
    kept = {}
    for name, each in value.items():
        if not isinstance(each, dict | list) or name in of_pod or name == "metadata" or LABELS.search(name):
            kept[name] = each
        elif has_pods(each):
            kept[name] = _only_roles(each)
    return kept


def _redact_users_spec(value: object) -> None:
    """Search the whole spec, since each operator keeps templates and commands elsewhere."""
    if isinstance(value, list):
        for each in value:
            _redact_users_spec(each)
    elif isinstance(value, dict):
        _redact_metadata(value)
        _redact_volumes(value.get("volumes"))
        _redact_volume_attributes(value)  # a volume may stand under any name, such as extraVolumes
        of_pod: Collection[str] = ()
        if is_pod_spec(value):  # an operator may put fields of its own beside those of the pod
            _redact_containers(value)
            of_pod = known_fields("PodSpec")
        for name in list(value):
            if name not in of_pod:
                _redact_users_field(value, name)


def _redact_users_field(holder: Manifest, name: str) -> None:
    value = holder[name]
    runs_something = name in COMMANDS or (_PROBES_AND_COMMANDS.search(name) and not has_pods(value))
    if runs_something or holds_environment(name, value):
        del holder[name]
    elif _names_environment(name) and has_pods(value):
        holder[name] = _only_roles(value)
        _redact_users_spec(holder[name])
    elif name == "sparkConf" and isinstance(value, dict):
        holder[name] = {key: text for key, text in value.items() if _SPARK_SIZE.search(key)}
    elif not _USER_KEYS.search(name):
        _redact_users_spec(value)


def _redact_metadata(holder: Manifest) -> None:
    if isinstance(meta := holder.get("metadata"), dict):
        meta.pop("managedFields", None)
        if isinstance(meta.get("annotations"), dict):
            meta["annotations"] = _annotations(meta["annotations"])


def _redact_containers(spec: Manifest) -> None:
    spec.pop("ephemeralContainers", None)
    for field in ("containers", "initContainers"):
        if spec.get(field):
            spec[field] = [{name: each[name] for name in _CONTAINER if name in each} for each in spec[field]]


def _redact_volumes(volumes: object) -> None:
    if not isinstance(volumes, list):
        return
    for volume in (each for each in volumes if isinstance(each, dict)):
        volume.pop("gitRepo", None)
        _redact_volume_attributes(volume)


def _redact_volume_attributes(volume: Manifest) -> None:
    for source, attributes in (("csi", "volumeAttributes"), ("flexVolume", "options")):
        if isinstance(volume.get(source), dict):
            volume[source].pop(attributes, None)
