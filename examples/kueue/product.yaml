apiVersion: batch/v1
kind: Job
metadata:
  name: release
  labels: {kueue.x-k8s.io/queue-name: product}
spec:
  parallelism: 2
  completions: 2
  template:
    spec:
      restartPolicy: Never
      containers:
      - name: main
        image: train
        resources:
          limits: {nvidia.com/gpu: 2}
