# A dump of Kubernetes 1.34 with stand-in kubelets, cut to the fields that matter. Job urgent preempted Job low,
# node d0 was drained, and node g0 was deleted.
apiVersion: v1
kind: Pod
metadata:
  name: urgent-g6bpf
  namespace: default
  uid: 7bb5aca7-107c-464d-a7c3-8a7ad067bb24
  resourceVersion: '314'
  creationTimestamp: '2026-12-26T09:24:44Z'
  ownerReferences:
  - {apiVersion: batch/v1, blockOwnerDeletion: true, controller: true, kind: Job, name: urgent, uid: 2c4c3a75-c98e-422d-ab69-633fa874adbd}
spec:
  nodeName: p0
  priority: 1000
  priorityClassName: high
  restartPolicy: Never
  containers:
  - name: main
    image: a
    resources:
      requests: {cpu: '6'}
status: {phase: Running}
---
apiVersion: batch/v1
kind: Job
metadata: {name: drained, namespace: default, uid: 31e64f11-be4f-4e25-9ede-8d5f766d41e8, resourceVersion: '360', creationTimestamp: '2026-12-26T09:24:38Z'}
spec:
  backoffLimit: 0
  template:
    spec:
      restartPolicy: Never
      containers:
      - name: main
        image: a
        resources:
          requests: {cpu: '1'}
status:
  failed: 1
  conditions:
  - {lastTransitionTime: '2026-12-26T09:24:45Z', message: Job has reached the specified backoff limit, reason: BackoffLimitExceeded,
    status: 'True', type: Failed}
---
apiVersion: batch/v1
kind: Job
metadata: {name: low, namespace: default, uid: 7ed7e57d-24a9-470c-a20e-853793d975ff, resourceVersion: '350', creationTimestamp: '2026-12-26T09:24:38Z'}
spec:
  backoffLimit: 0
  template:
    spec:
      restartPolicy: Never
      containers:
      - name: main
        image: a
        resources:
          requests: {cpu: '6'}
status:
  failed: 1
  conditions:
  - {lastTransitionTime: '2026-12-26T09:24:45Z', message: Job has reached the specified backoff limit, reason: BackoffLimitExceeded,
    status: 'True', type: Failed}
---
apiVersion: batch/v1
kind: Job
metadata: {name: orphan, namespace: default, uid: 07f446f8-9bc9-4b23-92d8-3bbe06957baa, resourceVersion: '408', creationTimestamp: '2026-12-26T09:24:38Z'}
spec:
  backoffLimit: 0
  template:
    spec:
      restartPolicy: Never
      containers:
      - name: main
        image: a
        resources:
          requests: {cpu: '1'}
status:
  failed: 1
  conditions:
  - {lastTransitionTime: '2026-12-26T09:25:39Z', message: Job has reached the specified backoff limit, reason: BackoffLimitExceeded,
    status: 'True', type: Failed}
---
apiVersion: batch/v1
kind: Job
metadata: {name: urgent, namespace: default, uid: 2c4c3a75-c98e-422d-ab69-633fa874adbd, resourceVersion: '347', creationTimestamp: '2026-12-26T09:24:44Z'}
spec:
  backoffLimit: 0
  template:
    spec:
      priorityClassName: high
      restartPolicy: Never
      containers:
      - name: main
        image: a
        resources:
          requests: {cpu: '6'}
status:
  active: 1
  conditions: []
---
apiVersion: v1
kind: Node
metadata: {name: d0, uid: 244f25d2-b6e2-46f3-8181-c599857e0cdd, resourceVersion: '318', creationTimestamp: '2026-12-26T09:24:38Z'}
spec:
  taints:
  - {effect: NoSchedule, key: node.kubernetes.io/unschedulable, timeAdded: '2026-12-26T09:24:44Z'}
  unschedulable: true
status:
  allocatable: {cpu: '8', memory: 8Gi, pods: '10'}
---
apiVersion: v1
kind: Node
metadata: {name: p0, uid: 2f1863e6-3309-412a-bf46-0c3cdad92f4b, resourceVersion: '202', creationTimestamp: '2026-12-26T09:24:38Z'}
spec: {}
status:
  allocatable: {cpu: '8', memory: 8Gi, pods: '10'}
---
apiVersion: v1
kind: Event
metadata: {name: drained-v5kdv.18f4c379af0fe5ed, namespace: default, resourceVersion: '219'}
involvedObject: {kind: Pod, namespace: default, name: drained-v5kdv, uid: ed6da819-5c77-43b4-83ae-04331829479e}
reason: Scheduled
message: Successfully assigned default/drained-v5kdv to d0
eventTime: '2026-12-26T09:24:38.623181Z'
---
apiVersion: v1
kind: Event
metadata: {name: drained.18f4c379addd83ee, namespace: default, resourceVersion: '218'}
involvedObject: {kind: Job, namespace: default, name: drained, uid: 31e64f11-be4f-4e25-9ede-8d5f766d41e8}
reason: SuccessfulCreate
message: 'Created pod: drained-v5kdv'
lastTimestamp: '2026-12-26T09:24:38Z'
---
apiVersion: v1
kind: Event
metadata: {name: g0.18f4c37be0810527, namespace: default, resourceVersion: '391'}
involvedObject: {kind: Node, name: g0, uid: e537f003-515a-4121-91d9-96477a8ef2e7}
reason: RemovingNode
message: 'Node g0 event: Removing Node g0 from Controller'
lastTimestamp: '2026-12-26T09:24:48Z'
---
apiVersion: v1
kind: Event
metadata: {name: low-gpfdf.18f4c379ac92ebd5, namespace: default, resourceVersion: '217'}
involvedObject: {kind: Pod, namespace: default, name: low-gpfdf, uid: 51e162fb-6f0b-4d1a-8a98-3a082e137edc}
reason: Scheduled
message: Successfully assigned default/low-gpfdf to p0
eventTime: '2026-12-26T09:24:38.581431Z'
---
apiVersion: v1
kind: Event
metadata: {name: low-gpfdf.18f4c37af8c7acc3, namespace: default, resourceVersion: '310'}
involvedObject: {kind: Pod, namespace: default, name: low-gpfdf, uid: 51e162fb-6f0b-4d1a-8a98-3a082e137edc}
related: {kind: Pod, namespace: default, name: urgent-g6bpf, uid: 7bb5aca7-107c-464d-a7c3-8a7ad067bb24}
reason: Preempted
message: Preempted by pod 7bb5aca7-107c-464d-a7c3-8a7ad067bb24 on node p0
eventTime: '2026-12-26T09:24:44.154895Z'
---
apiVersion: v1
kind: Event
metadata: {name: low.18f4c379aa8b910c, namespace: default, resourceVersion: '215'}
involvedObject: {kind: Job, namespace: default, name: low, uid: 7ed7e57d-24a9-470c-a20e-853793d975ff}
reason: SuccessfulCreate
message: 'Created pod: low-gpfdf'
lastTimestamp: '2026-12-26T09:24:38Z'
---
apiVersion: v1
kind: Event
metadata: {name: orphan-6qjk8.18f4c379ba57e311, namespace: default, resourceVersion: '241'}
involvedObject: {kind: Pod, namespace: default, name: orphan-6qjk8, uid: 086c8fa8-97af-4476-b52d-ed01365dafc0}
reason: Scheduled
message: Successfully assigned default/orphan-6qjk8 to g0
eventTime: '2026-12-26T09:24:38.812446Z'
---
apiVersion: v1
kind: Event
metadata: {name: orphan.18f4c379b8c37ebb, namespace: default, resourceVersion: '242'}
involvedObject: {kind: Job, namespace: default, name: orphan, uid: 07f446f8-9bc9-4b23-92d8-3bbe06957baa}
reason: SuccessfulCreate
message: 'Created pod: orphan-6qjk8'
lastTimestamp: '2026-12-26T09:24:38Z'
---
apiVersion: v1
kind: Event
metadata: {name: urgent-g6bpf.18f4c37afb31d1f7, namespace: default, resourceVersion: '312'}
involvedObject: {kind: Pod, namespace: default, name: urgent-g6bpf, uid: 7bb5aca7-107c-464d-a7c3-8a7ad067bb24}
reason: Scheduled
message: Successfully assigned default/urgent-g6bpf to p0
eventTime: '2026-12-26T09:24:44.195439Z'
---
apiVersion: v1
kind: Event
metadata: {name: urgent.18f4c37af573fb69, namespace: default, resourceVersion: '304'}
involvedObject: {kind: Job, namespace: default, name: urgent, uid: 2c4c3a75-c98e-422d-ab69-633fa874adbd}
reason: SuccessfulCreate
message: 'Created pod: urgent-g6bpf'
lastTimestamp: '2026-12-26T09:24:44Z'
