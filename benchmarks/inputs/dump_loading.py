"""What reading a JSON cluster dump costs, compared with ``json.load``. The goal is at most 4 times its CPU time.

    python -m benchmarks.inputs.dump_loading [--pods N]

The dump is generated, with 30 pods for each node. It is also read at a quarter of the size, to show how memory grows.
Each measurement runs in a process of its own.
"""

from __future__ import annotations

import argparse
import json
import resource
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path
from typing import Any

from gangsched.cli.progress import Progress
from gangsched.manifests import read_files

GOAL = 4
PODS_PER_NODE = 30
REPLICAS = 20
Manifest = dict[str, Any]


def moment(seconds: int) -> str:
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(1_760_000_000 + seconds))


def stored(kind: str, name: str, number: int, **metadata: Any) -> Manifest:
    own = {"creationTimestamp": moment(17 * number), "resourceVersion": str(number + 1), "uid": f"{number:036x}"}
    return {"apiVersion": "v1", "kind": kind, "metadata": {"name": name, **own, **metadata}}


def node(number: int) -> Manifest:
    name, amounts = f"node-{number}", {"cpu": "64", "memory": "263921044Ki", "pods": "110"}
    labels = {"kubernetes.io/hostname": name, "topology.kubernetes.io/zone": f"zone-{number % 3}"}
    images = [{"names": [f"registry.example.com/app-{number + at}:1"], "sizeBytes": 10**8 + at} for at in range(30)]
    ready = {"type": "Ready", "status": "True", "lastHeartbeatTime": moment(number), "reason": "KubeletReady"}
    status = {"allocatable": amounts, "capacity": amounts, "conditions": [ready], "images": images}
    return {**stored("Node", name, number, labels=labels), "spec": {}, "status": status}


def container(name: str, app: int, volume: str) -> Manifest:
    probe = {"httpGet": {"path": "/healthz", "port": 8080, "scheme": "HTTP"}, "periodSeconds": 10, "timeoutSeconds": 1}
    return {
        "name": name,
        "image": f"registry.example.com/{name}-{app}:1",
        "imagePullPolicy": "IfNotPresent",
        "env": [{"name": f"SETTING_{at}", "value": f"value-{app}-{at}"} for at in range(6)],
        "ports": [{"containerPort": 8080, "protocol": "TCP"}],
        "readinessProbe": probe,
        "resources": {"limits": {"memory": "2Gi"}, "requests": {"cpu": f"{100 + app % 9 * 100}m", "memory": "1Gi"}},
        "terminationMessagePath": "/dev/termination-log",
        "volumeMounts": [{"mountPath": "/var/run/secrets/kubernetes.io/serviceaccount", "name": volume}],
    }


def running(containers: list[Manifest], number: int) -> Manifest:
    steps = {"PodReadyToStartContainers": 2, "Initialized": 0, "Ready": 9, "ContainersReady": 9, "PodScheduled": 0}
    address = f"10.{number >> 16}.{number >> 8 & 255}.{number & 255}"
    return {
        "conditions": [
            {"lastProbeTime": None, "lastTransitionTime": moment(17 * number + delay), "status": "True", "type": name}
            for name, delay in steps.items()
        ],
        "containerStatuses": [
            {
                **{key: each[key] for key in ("name", "image", "resources", "volumeMounts")},
                "allocatedResources": each["resources"]["requests"],
                "containerID": f"containerd://{number:064x}",
                "ready": True,
                "restartCount": 0,
                "state": {"running": {"startedAt": moment(17 * number + 2)}},
            }
            for each in containers
        ],
        "phase": "Running",
        "podIP": address,
        "podIPs": [{"ip": address}],
        "qosClass": "Burstable",
        "startTime": moment(17 * number),
    }


def pod(number: int, nodes: int) -> Manifest:
    """The first pod of each node belongs to a DaemonSet. A third of the apps have a sidecar; 1 % of the pods wait."""
    app, volume, host = number // REPLICAS, f"kube-api-access-{number:05x}", f"node-{number % nodes}"
    kind = "DaemonSet" if number < nodes else "ReplicaSet"
    owner = {"apiVersion": "apps/v1", "kind": kind, "name": f"app-{app}", "uid": f"{app:036x}", "controller": True}
    containers = [container(name, app, volume) for name in ("app", "proxy")[: 1 + (app % 3 == 0)]]
    sources = [
        {"serviceAccountToken": {"expirationSeconds": 3607, "path": "token"}},
        {"configMap": {"items": [{"key": "ca.crt", "path": "ca.crt"}], "name": "kube-root-ca.crt"}},
        {"downwardAPI": {"items": [{"fieldRef": {"fieldPath": "metadata.namespace"}, "path": "namespace"}]}},
    ]
    waits = number % 100 == 99
    spec = {
        "containers": containers,
        "dnsPolicy": "ClusterFirst",
        **({} if waits else {"nodeName": host}),
        "priority": 1000,
        "priorityClassName": "service",
        "restartPolicy": "Always",
        "schedulerName": "default-scheduler",
        "serviceAccountName": "default",
        "tolerations": [
            {"effect": "NoExecute", "key": f"node.kubernetes.io/{key}", "operator": "Exists", "tolerationSeconds": 300}
            for key in ("not-ready", "unreachable")
        ],
        "volumes": [{"name": volume, "projected": {"defaultMode": 420, "sources": sources}}],
    }
    if kind == "DaemonSet":
        terms = {"nodeSelectorTerms": [{"matchFields": [{"key": "metadata.name", "operator": "In", "values": [host]}]}]}
        spec["affinity"] = {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": terms}}
    labels = {"app": f"app-{app}", "pod-template-hash": f"{app:010x}"}
    metadata = {"namespace": f"team-{app % 200}", "labels": labels, "ownerReferences": [owner]}
    status = {"phase": "Pending"} if waits else running(containers, number)
    return {**stored("Pod", f"app-{app}-{number:05x}", number, **metadata), "spec": spec, "status": status}


def items(pods: int) -> Iterator[Manifest]:
    nodes = max(1, pods // PODS_PER_NODE)
    yield from map(node, range(nodes))
    yield from (pod(number, nodes) for number in range(pods))


def write(path: Path, pods: int) -> None:
    with path.open("w", encoding="utf-8") as file:
        file.write('{"apiVersion": "v1", "items": [\n')
        file.writelines((",\n" if at else "") + json.dumps(item) for at, item in enumerate(items(pods)))
        file.write('], "kind": "List", "metadata": {"resourceVersion": ""}}\n')


def parse(path: Path) -> object:
    with path.open(encoding="utf-8") as file:
        return json.load(file)


def load(path: Path) -> object:
    progress = Progress()
    loaded = read_files([str(path)], progress=progress.reading)
    progress.end()
    assert not loaded.warnings, loaded.warnings
    return loaded


def measure(work: Callable[[Path], object], path: Path) -> tuple[float, float]:
    """CPU seconds and the peak memory of the process in MB."""
    started = time.process_time()
    _kept = work(path)  # freeing the result is not timed
    peak = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss
    return time.process_time() - started, peak * (1 if sys.platform == "darwin" else 1024) / 1e6


def main() -> int:
    options = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    options.add_argument("--pods", type=int, default=150_000)
    pods = options.parse_args().pods
    print("| pods | file MB | json.load s | its MB | gangsched s | its MB | ratio |\n|---|---|---|---|---|---|---|")
    with tempfile.TemporaryDirectory() as folder, ProcessPoolExecutor(1, max_tasks_per_child=1) as pool:
        path = Path(folder, "dump.json")
        for count in (pods // 4, pods):
            write(path, count)
            (base, base_mb), (ours, our_mb) = (pool.submit(measure, work, path).result() for work in (parse, load))
            figures = f"{base:.1f} | {base_mb:,.0f} | {ours:.1f} | {our_mb:,.0f} | {ours / base:.2f}"
            print(f"| {count:,} | {path.stat().st_size / 1e6:.0f} | {figures} |", flush=True)
    return int(ours > GOAL * base)


if __name__ == "__main__":
    sys.exit(main())
