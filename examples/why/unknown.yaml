# Shaped like a dump: the cluster has refused this pod by a rule that the model lacks.
apiVersion: scheduling.k8s.io/v1beta1
kind: PodGroup
metadata: {name: train, uid: 5c1e-01, resourceVersion: "41"}
spec: {schedulingPolicy: {gang: {minCount: 1}}}
---
apiVersion: v1
kind: Pod
metadata: {name: train-0, uid: 5c1e-02, resourceVersion: "42"}
spec:
  schedulingGroup: {podGroupName: train}
  containers: [{name: main, image: trainer, resources: {limits: {nvidia.com/gpu: 8}}}]
status:
  conditions:
  - {type: PodScheduled, status: "False", reason: Unschedulable, message: 2 nodes are above their usage threshold}
