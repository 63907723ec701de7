# The tree of the walk-through, but pg3 has one pod of the two it wants, so sub2 is not ready. The root needs one child
# only, so the tree enters with all five pods; pg3 is refused before its first pod is tried.
apiVersion: scheduling.k8s.io/v1beta1
kind: CompositePodGroup
metadata: {name: root}
spec:
  workloadRef: {workloadName: partial-quorum, templateName: root}
  schedulingPolicy:
    gang: {minGroupCount: 1}
---
apiVersion: scheduling.k8s.io/v1beta1
kind: CompositePodGroup
metadata: {name: sub1}
spec:
  parentCompositePodGroupName: root
  workloadRef: {workloadName: partial-quorum, templateName: sub1}
  schedulingPolicy:
    gang: {minGroupCount: 1}
---
apiVersion: scheduling.k8s.io/v1beta1
kind: CompositePodGroup
metadata: {name: sub2}
spec:
  parentCompositePodGroupName: root
  workloadRef: {workloadName: partial-quorum, templateName: sub2}
  schedulingPolicy:
    gang: {minGroupCount: 2}
---
apiVersion: scheduling.k8s.io/v1beta1
kind: PodGroup
metadata: {name: pg1}
spec:
  parentCompositePodGroupName: sub1
  workloadRef: {workloadName: partial-quorum, templateName: pg1}
  schedulingPolicy:
    gang: {minCount: 2}
---
apiVersion: scheduling.k8s.io/v1beta1
kind: PodGroup
metadata: {name: pg2}
spec:
  parentCompositePodGroupName: sub2
  workloadRef: {workloadName: partial-quorum, templateName: pg2}
  schedulingPolicy:
    gang: {minCount: 2}
---
apiVersion: scheduling.k8s.io/v1beta1
kind: PodGroup
metadata: {name: pg3}
spec:
  parentCompositePodGroupName: sub2
  workloadRef: {workloadName: partial-quorum, templateName: pg3}
  schedulingPolicy:
    gang: {minCount: 2}
---
apiVersion: v1
kind: Pod
metadata: {name: pg1-pod-0}
spec:
  schedulingGroup: {podGroupName: pg1}
  containers:
  - name: main
    image: example/train
    resources: {requests: {cpu: "2"}}
---
apiVersion: v1
kind: Pod
metadata: {name: pg1-pod-1}
spec:
  schedulingGroup: {podGroupName: pg1}
  containers:
  - name: main
    image: example/train
    resources: {requests: {cpu: "2"}}
---
apiVersion: v1
kind: Pod
metadata: {name: pg2-pod-0}
spec:
  schedulingGroup: {podGroupName: pg2}
  containers:
  - name: main
    image: example/train
    resources: {requests: {cpu: "2"}}
---
apiVersion: v1
kind: Pod
metadata: {name: pg2-pod-1}
spec:
  schedulingGroup: {podGroupName: pg2}
  containers:
  - name: main
    image: example/train
    resources: {requests: {cpu: "2"}}
---
apiVersion: v1
kind: Pod
metadata: {name: pg3-pod-0}
spec:
  schedulingGroup: {podGroupName: pg3}
  containers:
  - name: main
    image: example/train
    resources: {requests: {cpu: "2"}}
