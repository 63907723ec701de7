# The queues before each edit. A real Kueue makes all of them active.
apiVersion: v1
kind: List
items:
- {apiVersion: kueue.x-k8s.io/v1beta2, kind: Topology, metadata: {name: racks}, spec: {levels: [{nodeLabel: example.com/rack}, {nodeLabel: kubernetes.io/hostname}]}}
- {apiVersion: kueue.x-k8s.io/v1beta2, kind: ResourceFlavor, metadata: {name: h100}, spec: {nodeLabels: {pool: h100}, topologyName: racks}}
- apiVersion: kueue.x-k8s.io/v1beta2
  kind: ResourceFlavor
  metadata: {name: a100}
  spec:
    nodeLabels: {pool: a100}
    nodeTaints: [{key: spot, value: "true", effect: NoSchedule}]
    tolerations: [{key: gpu, operator: Exists, effect: NoSchedule}]
- {apiVersion: kueue.x-k8s.io/v1beta2, kind: ResourceFlavor, metadata: {name: spare}, spec: {nodeLabels: {pool: spare}}}
- {apiVersion: kueue.x-k8s.io/v1beta2, kind: WorkloadPriorityClass, metadata: {name: urgent}, value: 1000}
- {apiVersion: kueue.x-k8s.io/v1beta2, kind: ProvisioningRequestConfig, metadata: {name: atomic}, spec: {provisioningClassName: best-effort-atomic-scale-up.autoscaling.x-k8s.io}}
- apiVersion: kueue.x-k8s.io/v1beta2
  kind: AdmissionCheck
  metadata: {name: scale-up}
  spec:
    controllerName: kueue.x-k8s.io/provisioning-request
    parameters: {apiGroup: kueue.x-k8s.io, kind: ProvisioningRequestConfig, name: atomic}
- {apiVersion: kueue.x-k8s.io/v1beta2, kind: Cohort, metadata: {name: company}, spec: {fairSharing: {weight: 1}}}
- apiVersion: kueue.x-k8s.io/v1beta2
  kind: Cohort
  metadata: {name: research}
  spec:
    parentName: company
    resourceGroups:
    - coveredResources: [nvidia.com/gpu]
      flavors:
      - {name: a100, resources: [{name: nvidia.com/gpu, nominalQuota: 8}]}
- apiVersion: kueue.x-k8s.io/v1beta2
  kind: ClusterQueue
  metadata: {name: vision}
  spec:
    cohortName: research
    namespaceSelector: {}
    fairSharing: {weight: 2}
    preemption: {reclaimWithinCohort: Any, withinClusterQueue: LowerPriority, borrowWithinCohort: {policy: LowerPriority}}
    flavorFungibility: {whenCanBorrow: TryNextFlavor, whenCanPreempt: TryNextFlavor}
    resourceGroups:
    - coveredResources: [cpu, nvidia.com/gpu]
      flavors:
      - {name: a100, resources: [{name: cpu, nominalQuota: 128}, {name: nvidia.com/gpu, nominalQuota: 16, borrowingLimit: 8}]}
      - {name: h100, resources: [{name: cpu, nominalQuota: 64}, {name: nvidia.com/gpu, nominalQuota: 8, lendingLimit: 4}]}
- apiVersion: kueue.x-k8s.io/v1beta2
  kind: ClusterQueue
  metadata: {name: speech}
  spec:
    cohortName: research
    namespaceSelector: {matchExpressions: [{key: team, operator: In, values: [speech]}]}
    admissionChecksStrategy: {admissionChecks: [{name: scale-up, onFlavors: [a100]}]}
    resourceGroups:
    - coveredResources: [cpu, nvidia.com/gpu]
      flavors:
      - {name: a100, resources: [{name: cpu, nominalQuota: 64}, {name: nvidia.com/gpu, nominalQuota: 8}]}
- apiVersion: kueue.x-k8s.io/v1beta2
  kind: ClusterQueue
  metadata: {name: finance}
  spec:
    namespaceSelector: {matchLabels: {team: finance}}
    queueingStrategy: StrictFIFO
    resourceGroups:
    - coveredResources: [cpu, memory]
      flavors:
      - {name: a100, resources: [{name: cpu, nominalQuota: 32}, {name: memory, nominalQuota: 256Gi}]}
- {apiVersion: kueue.x-k8s.io/v1beta2, kind: LocalQueue, metadata: {name: vision, namespace: default}, spec: {clusterQueue: vision}}
- {apiVersion: kueue.x-k8s.io/v1beta2, kind: LocalQueue, metadata: {name: speech, namespace: default}, spec: {clusterQueue: speech}}
- {apiVersion: kueue.x-k8s.io/v1beta2, kind: LocalQueue, metadata: {name: finance, namespace: default}, spec: {clusterQueue: finance}}
