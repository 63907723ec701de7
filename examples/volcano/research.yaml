# An elastic job: it runs with one worker and can use the whole cluster.
apiVersion: batch.volcano.sh/v1alpha1
kind: Job
metadata: {name: sweep}
spec:
  queue: research
  minAvailable: 1
  tasks:
  - name: worker
    replicas: 4
    template:
      spec:
        containers:
        - name: main
          image: trainer
          resources:
            limits: {nvidia.com/gpu: 4}
