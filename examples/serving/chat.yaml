# A model whose prefill and decode run apart. Prefill needs one rack, and so does each decode replica of two nodes.
apiVersion: grove.io/v1alpha1
kind: PodCliqueSet
metadata:
  name: chat
  labels: {kai.scheduler/queue: serving}
spec:
  replicas: 1
  template:
    cliques:
    - name: router
      spec:
        roleName: router
        replicas: 1
        podSpec:
          schedulerName: kai-scheduler
          containers: [{name: main, image: router, resources: {requests: {cpu: 2}}}]
    - name: prefill
      topologyConstraint: {topologyName: site, pack: {required: rack}}
      spec:
        roleName: prefill
        replicas: 2
        minAvailable: 1
        podSpec:
          schedulerName: kai-scheduler
          containers: [{name: main, image: engine, resources: {limits: {nvidia.com/gpu: 4}}}]
    - name: worker
      spec:
        roleName: worker
        replicas: 2
        podSpec:
          schedulerName: kai-scheduler
          containers: [{name: main, image: engine, resources: {limits: {nvidia.com/gpu: 8}}}]
    podCliqueScalingGroups:
    - name: decode
      cliqueNames: [worker]
      replicas: 3
      minAvailable: 1
      topologyConstraint: {topologyName: site, pack: {required: rack}}
