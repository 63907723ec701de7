"""Short manifests for questions to ``why``, and a remedy's JSON made in them as a user would."""

import json
from copy import deepcopy

from gangsched import Engine
from gangsched.documents.patch import apply_merge_patch
from gangsched.manifests import read_files
from gangsched.manifests.reading.sources import Source

GPU, VOLCANO = "nvidia.com/gpu", "scheduling.volcano.sh/v1beta1"


def obj(api, kind, name, meta=None, **parts):
    return {"apiVersion": api, "kind": kind, "metadata": {"name": name, **(meta or {})}, **parts}


def node(name, gpus=8, labels=None, **spec):
    meta = {"labels": {"kubernetes.io/hostname": name, **(labels or {})}}
    return obj("v1", "Node", name, meta, spec=spec, status={"allocatable": {"cpu": 32, "pods": 20, GPU: gpus}})


def template(gpus=8, cpu=1, meta=None, **spec):
    amounts = {name: value for name, value in (("cpu", cpu), (GPU, gpus)) if value}
    container = {"name": "main", "image": "app", "resources": {"requests": amounts, "limits": dict(amounts)}}
    return {"metadata": meta or {}, "spec": {"containers": [container], "restartPolicy": "Never", **spec}}


def pod(name, gpus=8, cpu=1, meta=None, **spec):
    return obj("v1", "Pod", name, meta, spec=template(gpus, cpu, **spec)["spec"])


def job(name, size=2, each=None, **spec):
    gang = {"schedulingPolicy": {"gang": {}}}
    spec = {"parallelism": size, "completions": size, "scheduling": gang, "template": each or template(), **spec}
    return obj("batch/v1", "Job", name, spec={key: value for key, value in spec.items() if value is not None})


def vcjob(name, size=2, each=None, **spec):
    tasks = [{"name": "worker", "replicas": size, "template": each or template()}]
    return obj("batch.volcano.sh/v1alpha1", "Job", name, spec={"tasks": tasks, **spec})


def queue(name, **spec):
    return obj(VOLCANO, "Queue", name, spec=spec)


def quota(gpus, **spec):
    return obj("v1", "ResourceQuota", "team", spec={"hard": {f"requests.{GPU}": gpus}, **spec})


def priority_class(name, value):
    return obj("scheduling.k8s.io/v1", "PriorityClass", name, value=value)


def owned_by(api, kind, name):
    return {"ownerReferences": [{"apiVersion": api, "kind": kind, "name": name, "uid": name, "controller": True}]}


def spread(key, when="DoNotSchedule"):
    return {"maxSkew": 1, "topologyKey": key, "whenUnsatisfiable": when, "labelSelector": {"matchLabels": {"app": "x"}}}


def with_meta(manifest, **meta):
    return manifest | {"metadata": manifest["metadata"] | meta}


def dumped(manifest, **status):
    meta = {**manifest["metadata"], "uid": manifest["metadata"]["name"], "resourceVersion": "1"}
    return {**manifest, "metadata": meta, **({"status": status} if status else {})}


def conf(actions="enqueue, allocate, backfill", second="overcommit drf predicates proportion nodeorder"):
    tiers = ("priority gang conformance", second)
    return {"actions": actions, "tiers": [{"plugins": [{"name": name} for name in tier.split()]} for tier in tiers]}


def as_list(manifests):
    return json.dumps({"apiVersion": "v1", "kind": "List", "items": manifests})


def read(engine, *manifests):
    return read_files([], decoder=engine.decoder, first=[Source("in.json", as_list(manifests), is_json=True)])


def loaded(*manifests, config=None, **options):
    """An engine that has read the manifests as one file."""
    engine = Engine(config, **options)
    with engine.api_server.applying() as batch:
        batch.add(read(engine, *manifests).objects)
    return engine


def with_change(manifests, config, change):
    """The manifests and Volcano's configuration after the user has made the ``change`` of a remedy's JSON."""
    by_name = {f"{each['kind']}/{each['metadata']['name']}": each for each in json.loads(json.dumps(manifests))}
    by_name |= {f"{each['kind']}/{each['metadata']['name']}": each for each in change["add"] if "metadata" in each}
    for entry in change["patch"]:
        if "workload" not in entry:
            key = f"{entry['kind']}/{entry['name']}"
            by_name[key] = apply_merge_patch(by_name[key], entry["patch"])
    for entry in change["workloads"]:
        for operation in deepcopy(entry["jsonPatch"]):
            _patch(by_name[f"{entry['kind']}/{entry['name']}"], operation)
    for entry in change["delete"]:
        by_name.pop(entry.get("workload") or f"{entry['kind']}/{entry['name']}", None)
    return list(by_name.values()), _edited(deepcopy(config), change["config"])


def _edited(config, entries):
    for entry in entries:
        if "actions" not in config:
            config["profiles"][0]["pluginConfig"] = [dict(name=k, args=v) for k, v in entry["setArguments"].items()]
            continue
        present = {each["name"] for tier in config["tiers"] for each in tier["plugins"]}
        config["tiers"][-1]["plugins"] += [{"name": name} for name in entry["setOptions"] if name not in present]
        actions = entry.get("actions") or [*config["actions"].split(", "), *entry["addActions"]]
        config["actions"] = ", ".join(each for each in actions if each not in entry["removeActions"])
        for tier in config["tiers"]:
            kept = (each for each in tier["plugins"] if each["name"] not in entry["removePlugins"])
            tier["plugins"] = [each | entry["setOptions"].get(each["name"], {}) for each in kept]
    return config


def _patch(target, operation):
    *steps, last = (int(s) if s.isdigit() else s.replace("~1", "/") for s in operation["path"].split("/")[1:])
    for step in steps:
        target = target[step]
    if operation["op"] == "remove":
        del target[last]
    elif last == "-":
        target.append(operation["value"])
    else:
        target[last] = operation["value"]
