apiVersion: apps/v1
kind: Deployment
metadata:
  name: gangsched
  namespace: kube-system
  labels: {app.kubernetes.io/name: gangsched}
spec:
  replicas: 2 # one holds the Lease, and the other stands by
  selector:
    matchLabels: {app.kubernetes.io/name: gangsched}
  template:
    metadata:
      labels: {app.kubernetes.io/name: gangsched}
    spec:
      serviceAccountName: gangsched
      priorityClassName: system-cluster-critical # so that it never evicts itself
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: gangsched}
      containers:
        - name: gangsched
          image: gangsched
          args:
            - schedule
            - --in-cluster
            - --metrics-address=$(POD_IP):10251
            # Beside kube-scheduler, label and taint dedicated nodes (docs/reference/schedule.md), and add:
            # - --node-selector=dedicated=gangsched
          env:
            - name: POD_IP
              valueFrom:
                fieldRef: {fieldPath: status.podIP}
          ports:
            - {name: metrics, containerPort: 10251}
          livenessProbe:
            httpGet: {path: /healthz, port: metrics}
            initialDelaySeconds: 15
            timeoutSeconds: 10
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            timeoutSeconds: 10
          resources:
            requests: {cpu: 500m, memory: 512Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
