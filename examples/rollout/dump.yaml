# A short dump: the three replicas of a Deployment fill three nodes.
apiVersion: v1
kind: Node
metadata: {name: gpu-1, uid: node-1, resourceVersion: "1"}
status: {allocatable: {cpu: 96, memory: 768Gi, pods: 110, nvidia.com/gpu: 8}}
---
apiVersion: v1
kind: Node
metadata: {name: gpu-2, uid: node-2, resourceVersion: "1"}
status: {allocatable: {cpu: 96, memory: 768Gi, pods: 110, nvidia.com/gpu: 8}}
---
apiVersion: v1
kind: Node
metadata: {name: gpu-3, uid: node-3, resourceVersion: "1"}
status: {allocatable: {cpu: 96, memory: 768Gi, pods: 110, nvidia.com/gpu: 8}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: default, uid: web, resourceVersion: "1"}
spec:
  replicas: 3
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers: [{name: server, image: "server:v1", resources: {limits: {nvidia.com/gpu: 8}}}]
status: {replicas: 3, readyReplicas: 3}
---
apiVersion: apps/v1
kind: ReplicaSet
metadata:
  name: web-5bf9c6d7f8
  namespace: default
  uid: web-1
  resourceVersion: "1"
  ownerReferences: [{apiVersion: apps/v1, kind: Deployment, name: web, uid: web, controller: true}]
spec:
  replicas: 3
  selector: {matchLabels: {app: web, pod-template-hash: 5bf9c6d7f8}}
  template:
    metadata: {labels: {app: web, pod-template-hash: 5bf9c6d7f8}}
    spec:
      containers: [{name: server, image: "server:v1", resources: {limits: {nvidia.com/gpu: 8}}}]
status: {replicas: 3, readyReplicas: 3}
---
apiVersion: v1
kind: Pod
metadata:
  name: web-5bf9c6d7f8-7xk2p
  namespace: default
  uid: pod-1
  resourceVersion: "1"
  labels: {app: web, pod-template-hash: 5bf9c6d7f8}
  ownerReferences: [{apiVersion: apps/v1, kind: ReplicaSet, name: web-5bf9c6d7f8, uid: web-1, controller: true}]
spec:
  nodeName: gpu-1
  containers: [{name: server, image: "server:v1", resources: {limits: {nvidia.com/gpu: 8}}}]
status: {phase: Running}
---
apiVersion: v1
kind: Pod
metadata:
  name: web-5bf9c6d7f8-b9wqd
  namespace: default
  uid: pod-2
  resourceVersion: "1"
  labels: {app: web, pod-template-hash: 5bf9c6d7f8}
  ownerReferences: [{apiVersion: apps/v1, kind: ReplicaSet, name: web-5bf9c6d7f8, uid: web-1, controller: true}]
spec:
  nodeName: gpu-2
  containers: [{name: server, image: "server:v1", resources: {limits: {nvidia.com/gpu: 8}}}]
status: {phase: Running}
---
apiVersion: v1
kind: Pod
metadata:
  name: web-5bf9c6d7f8-m4tzl
  namespace: default
  uid: pod-3
  resourceVersion: "1"
  labels: {app: web, pod-template-hash: 5bf9c6d7f8}
  ownerReferences: [{apiVersion: apps/v1, kind: ReplicaSet, name: web-5bf9c6d7f8, uid: web-1, controller: true}]
spec:
  nodeName: gpu-3
  containers: [{name: server, image: "server:v1", resources: {limits: {nvidia.com/gpu: 8}}}]
status: {phase: Running}
