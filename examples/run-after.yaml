apiVersion: batch/v1
kind: Job
metadata: {name: prepare}
spec:
  template:
    metadata:
      annotations: {gangsched.dev/duration: 10m}
    spec:
      restartPolicy: Never
      containers:
      - {name: main, image: prepare, resources: {limits: {nvidia.com/gpu: 1}}}
---
apiVersion: batch/v1
kind: Job
metadata: {name: train}
spec:
  template:
    metadata:
      annotations: {gangsched.dev/duration: 1h, example.com/after: job/default/prepare}
    spec:
      restartPolicy: Never
      containers:
      - {name: main, image: train, resources: {limits: {nvidia.com/gpu: 1}}}
