# The namespace's quota admits one of the gang's two pods.
apiVersion: v1
kind: ResourceQuota
metadata: {name: team}
spec:
  hard: {requests.nvidia.com/gpu: 32}
---
apiVersion: batch/v1
kind: Job
metadata: {name: train}
spec:
  parallelism: 2
  scheduling: {schedulingPolicy: {gang: {}}}
  template:
    spec:
      restartPolicy: Never
      containers: [{name: main, image: trainer, resources: {limits: {nvidia.com/gpu: 8}}}]
