# Three nodes in Kubernetes. Before you apply this file:
#
# 1. Build and push the image, and write its name below.
# 2. Copy kubernetes.toml to cluster.toml, set its URLs, and generate its secrets: rookery secrets cluster.toml
# 3. kubectl create secret generic rookery --from-file=cluster.toml
#
# To add a node, append a [[node]] section for rookery-3 to cluster.toml. Then:
#
#   kubectl create secret generic rookery --from-file=cluster.toml --dry-run=client -o yaml | kubectl replace -f -
#   kubectl scale statefulset rookery --replicas 4
#   kubectl exec -it rookery-0 -- rookery nodes add rookery-3 --config /etc/rookery/cluster.toml
#
# The new pod is not ready until it is added. Also change `replicas` below, or the next `kubectl apply` deletes the pod.
#
# To remove the last node:
#
#   kubectl exec -it rookery-0 -- rookery nodes remove rookery-3 --config /etc/rookery/cluster.toml
#   kubectl scale statefulset rookery --replicas 3
#   kubectl delete pvc data-rookery-3
apiVersion: v1
kind: Service
metadata:
  name: rookery
spec:
  clusterIP: None
  # The first start needs all nodes, before any of them is ready.
  publishNotReadyAddresses: true
  selector: {app: rookery}
  ports:
    - {name: links, port: 8280}
    - {name: files, port: 8380}
---
apiVersion: v1
kind: Service
metadata:
  name: rookery-clients
spec:
  selector: {app: rookery}
  ports:
    - {name: clients, port: 8080}
    - {name: files, port: 8380}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: rookery
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: rookery}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: rookery
spec:
  serviceName: rookery
  replicas: 3
  # With the default, the second pod would wait for the first one, which waits for all others.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: rookery}
  template:
    metadata:
      labels: {app: rookery}
      annotations: {prometheus.io/scrape: "true", prometheus.io/port: "8180"}
    spec:
      # At least 10 seconds more than process.drain_timeout_s
      terminationGracePeriodSeconds: 60
      automountServiceAccountToken: false
      securityContext:
        runAsUser: 10001
        runAsNonRoot: true
        fsGroup: 10001
        # With the default, each start would change the permissions of all stored files.
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: node
          image: registry.example.org/rookery:latest
          args: ["$(POD)"]
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          env:
            - name: POD
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
          ports:
            - {name: clients, containerPort: 8080}
            - {name: admin, containerPort: 8180}
            - {name: links, containerPort: 8280}
            - {name: files, containerPort: 8380}
          readinessProbe:
            httpGet: {path: /readyz, port: clients}
            periodSeconds: 5
          livenessProbe:
            httpGet: {path: /healthz, port: clients}
            periodSeconds: 10
            failureThreshold: 6
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: settings, mountPath: /etc/rookery, readOnly: true}
      volumes:
        - name: settings
          secret: {secretName: rookery}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 1
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app: rookery}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 20Gi}
