apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - rbac.yaml
  - deployment.yaml
  # - rbac-preemption.yaml    # for --allow-preemption
images:
  # No image is published. Build ../Containerfile, push it, and name it here.
  - {name: gangsched, newName: localhost/gangsched, newTag: 2.3.0}
