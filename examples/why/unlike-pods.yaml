# A gang of two small pods and a large one. Two nodes of 8 GPUs hold it, unless the small pods take one node each.
apiVersion: scheduling.k8s.io/v1beta1
kind: PodGroup
metadata: {name: serve}
spec:
  schedulingPolicy:
    gang: {minCount: 3}
---
apiVersion: v1
kind: Pod
metadata: {name: decode-0}
spec:
  schedulingGroup: {podGroupName: serve}
  containers: [{name: main, image: server, resources: {limits: {nvidia.com/gpu: 1, cpu: 8}}}]
---
apiVersion: v1
kind: Pod
metadata: {name: decode-1}
spec:
  schedulingGroup: {podGroupName: serve}
  containers: [{name: main, image: server, resources: {limits: {nvidia.com/gpu: 1, cpu: 8}}}]
---
apiVersion: v1
kind: Pod
metadata: {name: prefill}
spec:
  schedulingGroup: {podGroupName: serve}
  containers: [{name: main, image: server, resources: {limits: {nvidia.com/gpu: 8, cpu: 32}}}]
