# The Deployment of dump.yaml with a new image.
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: default}
spec:
  replicas: 3
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers: [{name: server, image: "server:v2", resources: {limits: {nvidia.com/gpu: 8}}}]
