# Seven nodes of 8 GPUs in three racks, and the binding that tells Grove which label names a rack.
apiVersion: grove.io/v1alpha1
kind: ClusterTopologyBinding
metadata: {name: site}
spec:
  levels:
  - {domain: rack, key: example.com/rack}
  - {domain: host, key: kubernetes.io/hostname}
---
apiVersion: v1
kind: Node
metadata: {name: a1, labels: {example.com/rack: a, kubernetes.io/hostname: a1}}
status: {allocatable: {cpu: 64, memory: 512Gi, nvidia.com/gpu: 8, pods: 110}}
---
apiVersion: v1
kind: Node
metadata: {name: a2, labels: {example.com/rack: a, kubernetes.io/hostname: a2}}
status: {allocatable: {cpu: 64, memory: 512Gi, nvidia.com/gpu: 8, pods: 110}}
---
apiVersion: v1
kind: Node
metadata: {name: a3, labels: {example.com/rack: a, kubernetes.io/hostname: a3}}
status: {allocatable: {cpu: 64, memory: 512Gi, nvidia.com/gpu: 8, pods: 110}}
---
apiVersion: v1
kind: Node
metadata: {name: b1, labels: {example.com/rack: b, kubernetes.io/hostname: b1}}
status: {allocatable: {cpu: 64, memory: 512Gi, nvidia.com/gpu: 8, pods: 110}}
---
apiVersion: v1
kind: Node
metadata: {name: b2, labels: {example.com/rack: b, kubernetes.io/hostname: b2}}
status: {allocatable: {cpu: 64, memory: 512Gi, nvidia.com/gpu: 8, pods: 110}}
---
apiVersion: v1
kind: Node
metadata: {name: b3, labels: {example.com/rack: b, kubernetes.io/hostname: b3}}
status: {allocatable: {cpu: 64, memory: 512Gi, nvidia.com/gpu: 8, pods: 110}}
---
apiVersion: v1
kind: Node
metadata: {name: c1, labels: {example.com/rack: c, kubernetes.io/hostname: c1}}
status: {allocatable: {cpu: 64, memory: 512Gi, nvidia.com/gpu: 8, pods: 110}}
