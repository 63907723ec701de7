# Shaped like a dump: the pod has started, but its container crashes again and again.
apiVersion: scheduling.k8s.io/v1beta1
kind: PodGroup
metadata: {name: train, uid: 5c1e-01, resourceVersion: "41"}
spec: {schedulingPolicy: {gang: {minCount: 1}}}
---
apiVersion: v1
kind: Pod
metadata: {name: train-0, uid: 5c1e-02, resourceVersion: "42"}
spec:
  nodeName: gpu-1
  schedulingGroup: {podGroupName: train}
  containers: [{name: main, image: trainer, resources: {limits: {nvidia.com/gpu: 8}}}]
status:
  phase: Running
  conditions:
  - {type: PodScheduled, status: "True"}
  - {type: Ready, status: "False"}
  containerStatuses:
  - {name: main, restartCount: 7, state: {waiting: {reason: CrashLoopBackOff}}}
