# A tree of the queue serving holds all 8 GPUs with two replicas, and needs only one. The queue research asks for 4.
apiVersion: v1
kind: Node
metadata: {name: node-1}
status:
  allocatable: {cpu: 64, memory: 512Gi, pods: 110, nvidia.com/gpu: 8}
---
apiVersion: scheduling.volcano.sh/v1beta1
kind: Queue
metadata: {name: serving}
spec: {weight: 1}
---
apiVersion: scheduling.volcano.sh/v1beta1
kind: Queue
metadata: {name: research}
spec: {weight: 1}
---
apiVersion: scheduling.k8s.io/v1beta1
kind: CompositePodGroup
metadata:
  name: chat
  annotations: {scheduling.volcano.sh/queue-name: serving}
spec:
  workloadRef: {workloadName: chat, templateName: root}
  schedulingPolicy: {gang: {minGroupCount: 1}}
---
apiVersion: scheduling.k8s.io/v1beta1
kind: PodGroup
metadata: {name: chat-a}
spec:
  parentCompositePodGroupName: chat
  workloadRef: {workloadName: chat, templateName: replica}
  schedulingPolicy: {gang: {minCount: 2}}
---
apiVersion: v1
kind: Pod
metadata: {name: chat-a-prefill}
spec:
  nodeName: node-1
  schedulingGroup: {podGroupName: chat-a}
  containers: [{name: main, image: model, resources: {limits: {nvidia.com/gpu: 2}}}]
---
apiVersion: v1
kind: Pod
metadata: {name: chat-a-decode}
spec:
  nodeName: node-1
  schedulingGroup: {podGroupName: chat-a}
  containers: [{name: main, image: model, resources: {limits: {nvidia.com/gpu: 2}}}]
---
apiVersion: scheduling.k8s.io/v1beta1
kind: PodGroup
metadata: {name: chat-b}
spec:
  parentCompositePodGroupName: chat
  workloadRef: {workloadName: chat, templateName: replica}
  schedulingPolicy: {gang: {minCount: 2}}
---
apiVersion: v1
kind: Pod
metadata: {name: chat-b-prefill}
spec:
  nodeName: node-1
  schedulingGroup: {podGroupName: chat-b}
  containers: [{name: main, image: model, resources: {limits: {nvidia.com/gpu: 2}}}]
---
apiVersion: v1
kind: Pod
metadata: {name: chat-b-decode}
spec:
  nodeName: node-1
  schedulingGroup: {podGroupName: chat-b}
  containers: [{name: main, image: model, resources: {limits: {nvidia.com/gpu: 2}}}]
---
apiVersion: scheduling.k8s.io/v1beta1
kind: PodGroup
metadata:
  name: train
  annotations: {scheduling.volcano.sh/queue-name: research}
spec:
  schedulingPolicy: {gang: {minCount: 2}}
---
apiVersion: v1
kind: Pod
metadata: {name: train-0}
spec:
  schedulingGroup: {podGroupName: train}
  containers: [{name: main, image: model, resources: {limits: {nvidia.com/gpu: 2}}}]
---
apiVersion: v1
kind: Pod
metadata: {name: train-1}
spec:
  schedulingGroup: {podGroupName: train}
  containers: [{name: main, image: model, resources: {limits: {nvidia.com/gpu: 2}}}]
