# Shaped like a dump: no node has 16 GPUs, but cluster-autoscaler is adding one that has.
apiVersion: scheduling.k8s.io/v1beta1
kind: PodGroup
metadata: {name: train, uid: 7a2d-01, resourceVersion: "41"}
spec: {schedulingPolicy: {gang: {minCount: 1}}}
---
apiVersion: v1
kind: Pod
metadata: {name: train-0, uid: 7a2d-02, resourceVersion: "42"}
spec:
  schedulingGroup: {podGroupName: train}
  containers: [{name: main, image: trainer, resources: {limits: {nvidia.com/gpu: 16}}}]
status:
  phase: Pending
  conditions:
  - {type: PodScheduled, status: "False", reason: Unschedulable, message: Insufficient nvidia.com/gpu}
---
apiVersion: v1
kind: Event
metadata: {name: train-0.1, uid: 7a2d-03, resourceVersion: "43"}
involvedObject: {apiVersion: v1, kind: Pod, name: train-0, uid: 7a2d-02}
reason: TriggeredScaleUp
message: "pod triggered scale-up: [{large 0->1 (max: 4)}]"
lastTimestamp: "2026-03-02T10:00:40Z"
