# With -c eviction-loop.conf, no plugin protects a queue's share. Both jobs need the one free node of rack a.
apiVersion: scheduling.volcano.sh/v1beta1
kind: Queue
metadata: {name: blue}
spec: {weight: 1}
---
apiVersion: scheduling.volcano.sh/v1beta1
kind: Queue
metadata: {name: red}
spec: {weight: 1}
---
apiVersion: batch.volcano.sh/v1alpha1
kind: Job
metadata: {name: sweep}
spec:
  queue: blue
  tasks:
  - name: worker
    replicas: 1
    template:
      spec:
        nodeSelector: {rack: a}
        containers: [{name: main, image: trainer, resources: {limits: {nvidia.com/gpu: 8}}}]
---
apiVersion: batch.volcano.sh/v1alpha1
kind: Job
metadata: {name: train}
spec:
  queue: red
  tasks:
  - name: worker
    replicas: 1
    template:
      spec:
        nodeSelector: {rack: a}
        containers: [{name: main, image: trainer, resources: {limits: {nvidia.com/gpu: 8}}}]
