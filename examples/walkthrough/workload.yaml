# root (one of its two children) with sub1 (its one leaf pg1) and sub2 (both leaves, pg2 and pg3);
# every leaf wants both of its pods, every pod 2 CPU. sub1 fits; sub2 fails at its last leaf, so pg2 is taken back.
apiVersion: scheduling.k8s.io/v1beta1
kind: CompositePodGroup
metadata: {name: root}
spec:
  workloadRef: {workloadName: walkthrough, templateName: root}
  schedulingPolicy:
    gang: {minGroupCount: 1}
---
apiVersion: scheduling.k8s.io/v1beta1
kind: CompositePodGroup
metadata: {name: sub1}
spec:
  parentCompositePodGroupName: root
  workloadRef: {workloadName: walkthrough, templateName: sub1}
  schedulingPolicy:
    gang: {minGroupCount: 1}
---
apiVersion: scheduling.k8s.io/v1beta1
kind: CompositePodGroup
metadata: {name: sub2}
spec:
  parentCompositePodGroupName: root
  workloadRef: {workloadName: walkthrough, templateName: sub2}
  schedulingPolicy:
    gang: {minGroupCount: 2}
---
apiVersion: scheduling.k8s.io/v1beta1
kind: PodGroup
metadata: {name: pg1}
spec:
  parentCompositePodGroupName: sub1
  workloadRef: {workloadName: walkthrough, templateName: pg1}
  schedulingPolicy:
    gang: {minCount: 2}
---
apiVersion: scheduling.k8s.io/v1beta1
kind: PodGroup
metadata: {name: pg2}
spec:
  parentCompositePodGroupName: sub2
  workloadRef: {workloadName: walkthrough, templateName: pg2}
  schedulingPolicy:
    gang: {minCount: 2}
---
apiVersion: scheduling.k8s.io/v1beta1
kind: PodGroup
metadata: {name: pg3}
spec:
  parentCompositePodGroupName: sub2
  workloadRef: {workloadName: walkthrough, templateName: pg3}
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
---
apiVersion: v1
kind: Pod
metadata: {name: pg3-pod-1}
spec:
  schedulingGroup: {podGroupName: pg3}
  containers:
  - name: main
    image: example/train
    resources: {requests: {cpu: "2"}}
