# Two pairs of workers, each pair in one rack, for kube-scheduler.
apiVersion: scheduling.k8s.io/v1beta1
kind: CompositePodGroup
metadata: {name: train}
spec:
  workloadRef: {workloadName: train, templateName: train}
  schedulingPolicy: {gang: {minGroupCount: 2}}
---
apiVersion: scheduling.k8s.io/v1beta1
kind: PodGroup
metadata: {name: pair-0}
spec:
  workloadRef: {workloadName: train, templateName: pair}
  parentCompositePodGroupName: train
  schedulingPolicy: {gang: {minCount: 2}}
  schedulingConstraints: {topology: [{key: rack}]}
---
apiVersion: scheduling.k8s.io/v1beta1
kind: PodGroup
metadata: {name: pair-1}
spec:
  workloadRef: {workloadName: train, templateName: pair}
  parentCompositePodGroupName: train
  schedulingPolicy: {gang: {minCount: 2}}
  schedulingConstraints: {topology: [{key: rack}]}
---
apiVersion: v1
kind: Pod
metadata: {name: train-worker-0}
spec:
  schedulingGroup: {podGroupName: pair-0}
  containers:
  - {name: main, image: trainer, resources: {limits: {cpu: "16", nvidia.com/gpu: "8"}}}
---
apiVersion: v1
kind: Pod
metadata: {name: train-worker-1}
spec:
  schedulingGroup: {podGroupName: pair-0}
  containers:
  - {name: main, image: trainer, resources: {limits: {cpu: "16", nvidia.com/gpu: "8"}}}
---
apiVersion: v1
kind: Pod
metadata: {name: train-worker-2}
spec:
  schedulingGroup: {podGroupName: pair-1}
  containers:
  - {name: main, image: trainer, resources: {limits: {cpu: "16", nvidia.com/gpu: "8"}}}
---
apiVersion: v1
kind: Pod
metadata: {name: train-worker-3}
spec:
  schedulingGroup: {podGroupName: pair-1}
  containers:
  - {name: main, image: trainer, resources: {limits: {cpu: "16", nvidia.com/gpu: "8"}}}
