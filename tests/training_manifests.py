"""Short manifests of Kubeflow's jobs, JobSets and LeaderWorkerSets, and of what a cluster makes of them."""

from tests.scheduler.why.manifests import dumped, node, obj, owned_by, template, with_meta

JOB_SET_API = "jobset.x-k8s.io/v1alpha2"
SPECS = {
    "JAXJob": "jaxReplicaSpecs",
    "MPIJob": "mpiReplicaSpecs",
    "MXJob": "mxReplicaSpecs",
    "PaddleJob": "paddleReplicaSpecs",
    "PyTorchJob": "pytorchReplicaSpecs",
    "TFJob": "tfReplicaSpecs",
    "XGBoostJob": "xgbReplicaSpecs",
}
EXCLUSIVE_JOBS = {"alpha.jobset.sigs.k8s.io/exclusive-topology": "rack"}
EXCLUSIVE_GROUPS = {"leaderworkerset.sigs.k8s.io/exclusive-topology": "rack"}
IN_ORDER = {"startupPolicyOrder": "InOrder"}


def racks(**sizes):
    """Nodes of 8 GPUs, such as a0 and a1 in the rack a."""
    return [node(f"{rack}{index}", labels={"rack": rack}) for rack, size in sizes.items() for index in range(size)]


def role(replicas=1, each=None, **fields):
    return {"replicas": replicas, "template": each or template(1), **fields}


def kubeflow(kind, roles, name="j", spec=None, **run_policy):
    api = "kubeflow.org/v2beta1" if kind == "MPIJob" else "kubeflow.org/v1"
    return obj(api, kind, name, spec={SPECS[kind]: roles, "runPolicy": run_policy, **(spec or {})})


def torch_job(name="j", policy="OnFailure", **run_policy):
    roles = {"Master": role(restartPolicy=policy), "Worker": role(2, restartPolicy=policy)}
    return kubeflow("PyTorchJob", roles, name, **run_policy)


def mpi_job(name="j", launcher=None, **run_policy):
    """Its two workers fill a node."""
    roles = {"Launcher": role(1, launcher or template(0)), "Worker": role(2, template(4))}
    return kubeflow("MPIJob", roles, name, **run_policy)


def replicated(name, size=1, each=None, job=None, **fields):
    spec = {"parallelism": size, "completions": size, "template": each or template(1), **(job or {})}
    return {"name": name, "template": {"spec": spec}, **fields}


def after(name, status="Ready"):
    return [{"name": name, "status": status}]


def job_set(*jobs, name="j", annotations=None, **spec):
    return obj(JOB_SET_API, "JobSet", name, {"annotations": annotations or {}}, spec={"replicatedJobs": jobs, **spec})


def train_job(of_job_set, name="j", **runtime):
    """A TrainJob, and before it the runtime that has the spec of this JobSet."""
    api = "trainer.kubeflow.org/v1alpha1"
    return [
        obj(api, "ClusterTrainingRuntime", name, spec={"template": {"spec": of_job_set["spec"]}, **runtime}),
        obj(api, "TrainJob", name, spec={"runtimeRef": {"name": name}}),
    ]


def leader_worker_set(leader, worker, name="j", size=3, replicas=1, annotations=None, **spec):
    templates = {"size": size, "leaderTemplate": _always(leader), "workerTemplate": _always(worker)}
    spec = {"replicas": replicas, "leaderWorkerTemplate": templates, **spec}
    return obj("leaderworkerset.x-k8s.io/v1", "LeaderWorkerSet", name, {"annotations": annotations or {}}, spec=spec)


def _always(each):
    return each | {"spec": each["spec"] | {"restartPolicy": "Always"}}


# --- dumps ------------------------------------------------------------------------------------------------------------


def dumped_pod(name, each, owner, labels, node_name="", annotations=None, phase=None, **spec):
    meta = {"labels": labels, "annotations": annotations or {}, **owner}
    spec = {**each["spec"], **spec, **({"nodeName": node_name} if node_name else {})}
    return dumped(obj("v1", "Pod", name, meta, spec=spec), phase=phase or ("Running" if node_name else "Pending"))


def dumped_kubeflow(manifest, pods, condition="Running"):
    """The job with these pods, each given as its role, index and node."""
    name, kind = manifest["metadata"]["name"], manifest["kind"]
    objects = [dumped(manifest, conditions=[{"type": condition, "status": "True"}])]
    for each, index, node_name in pods:
        label = "job-role" if kind == "MPIJob" else "replica-type"  # mpi-operator writes only the first
        labels = {f"training.kubeflow.org/{label}": each.lower(), "training.kubeflow.org/job-name": name}
        owner = owned_by(manifest["apiVersion"], kind, name)
        of_role = manifest["spec"][SPECS[kind]][each]["template"]
        objects.append(dumped_pod(f"{name}-{each.lower()}-{index}", of_role, owner, labels, node_name))
    return objects


def dumped_job(of_job_set, step, nodes, **status):
    """The only Job of a replicated job, with a pod for each of ``nodes``. '' stands for a pending pod."""
    set_name = of_job_set["metadata"]["name"]
    annotations = of_job_set["metadata"]["annotations"]
    [spec] = [each["template"]["spec"] for each in of_job_set["spec"]["replicatedJobs"] if each["name"] == step]
    name = f"{set_name}-{step}-0"
    labels = {
        "jobset.sigs.k8s.io/jobset-name": set_name,
        "jobset.sigs.k8s.io/replicatedjob-name": step,
        "jobset.sigs.k8s.io/job-index": "0",
        "jobset.sigs.k8s.io/job-key": f"hash-of-{name}",
    }
    job = obj("batch/v1", "Job", name, {"labels": labels}, spec={**spec, "completionMode": "Indexed"})
    objects = [dumped(with_meta(job, **owned_by(JOB_SET_API, "JobSet", set_name)), active=len(nodes), **status)]
    for index, node_name in nodes.items():
        own = {**labels, "batch.kubernetes.io/job-completion-index": str(index)}
        pinned = {"nodeSelector": {"rack": node_name[0]}} if index and annotations else {}
        owner = owned_by("batch/v1", "Job", name)
        pod = dumped_pod(f"{name}-{index}-abcde", spec["template"], owner, own, node_name, annotations, **pinned)
        objects.append(pod)
    return objects


def dumped_group(of_set, nodes):
    """The first group of a LeaderWorkerSet, with a pod for each of ``nodes``. The leader comes first."""
    name, annotations = of_set["metadata"]["name"], of_set["metadata"]["annotations"]
    templates = of_set["spec"]["leaderWorkerTemplate"]
    objects = [dumped(of_set, replicas=1)]
    owners = {name: owned_by(of_set["apiVersion"], of_set["kind"], name)}
    if len(nodes) > 1:
        owners[f"{name}-0"] = owned_by("v1", "Pod", f"{name}-0")
    for stateful_set, owner in owners.items():
        spec = {"replicas": 1, "selector": {}, "template": templates["workerTemplate"]}
        objects.append(dumped(obj("apps/v1", "StatefulSet", stateful_set, owner, spec=spec), replicas=1))
    for index, node_name in enumerate(nodes):
        marks = {"name": name, "group-index": "0", "worker-index": str(index), "group-key": "hash"}
        labels = {f"leaderworkerset.sigs.k8s.io/{key}": value for key, value in marks.items()}
        owner = owned_by("apps/v1", "StatefulSet", f"{name}-0" if index else name)
        pinned = {"nodeSelector": {"rack": node_name[0]}} if index and annotations else {}
        each = templates["workerTemplate" if index else "leaderTemplate"]
        pod_name = f"{name}-0-{index}" if index else f"{name}-0"
        objects.append(dumped_pod(pod_name, each, owner, labels, node_name, annotations, **pinned))
    return objects
