# Apply this beside rbac.yaml only if you run `gangsched schedule --allow-preemption`.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: gangsched-preemption}
rules:
  - {apiGroups: [""], resources: [pods], verbs: [delete]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: gangsched-preemption}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: gangsched-preemption}
subjects: [{kind: ServiceAccount, name: gangsched, namespace: kube-system}]
