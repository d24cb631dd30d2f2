# Three nodes in Kubernetes. Before you apply this file:
#
# 1. Build and push the image, and write its name below.
# 2. Copy kubernetes.toml to cluster.toml, set its URLs, and generate its secrets: rookery secrets cluster.toml
# 3. kubectl create secret generic rookery --from-file=cluster.toml
# 4. Write your bucket into the CronJob below, and give it its secrets. Keep the backup key elsewhere, too:
#
#      kubectl create secret generic rookery-backup --from-literal=ROOKERY_BACKUP_KEY=$(openssl rand -hex 32) \
#        --from-literal=ROOKERY_BUCKET_KEY_ID=… --from-literal=ROOKERY_BUCKET_SECRET=…
#
# 5. Lead an ingress with TLS and WebSockets to the service rookery-clients. It must permit request bodies of any size.
#
# Then, for the first account: kubectl exec rookery-0 -- rookery invite
# For calls, enable the relay of rookery-0 in cluster.toml, with the external address of the service rookery-relay.
#
# To add a node, append a [[node]] section for rookery-3 to cluster.toml. Then:
#
#   kubectl create secret generic rookery --from-file=cluster.toml --dry-run=client -o yaml | kubectl replace -f -
#   kubectl scale statefulset rookery --replicas 4
#   kubectl exec -it rookery-0 -- rookery nodes add rookery-3
#
# The new pod is not ready until it is added. Also change `replicas` below, or the next `kubectl apply` deletes the pod.
#
# To remove the last node:
#
#   kubectl exec -it rookery-0 -- rookery nodes remove rookery-3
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
    # For configurations whose `media_url` differs from `url`.
    - {name: files, port: 8380}
---
apiVersion: v1
kind: Service
metadata:
  name: rookery-admin
spec:
  selector: {app: rookery}
  # Each call of a backup should reach the same node.
  sessionAffinity: ClientIP
  ports:
    - {name: admin, port: 8180}
---
apiVersion: v1
kind: Service
metadata:
  name: rookery-relay
spec:
  type: LoadBalancer
  # The relay must see the addresses of its clients.
  externalTrafficPolicy: Local
  selector: {statefulset.kubernetes.io/pod-name: rookery-0}
  ports:
    - {name: udp, port: 3478, protocol: UDP}
    - {name: tcp, port: 3478}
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
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: rookery-backup
spec:
  schedule: "0 4 * * *"
  # Set this in a cluster that rehearses a restore. Otherwise it writes to the bucket of the real one.
  suspend: false
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 3
      template:
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          securityContext:
            runAsUser: 10001
            runAsNonRoot: true
            fsGroup: 10001
            seccompProfile: {type: RuntimeDefault}
          containers:
            - name: backup
              image: registry.example.org/rookery:latest
              command:
                - rookery
                - backup
                - --nightly
                - --to=s3://BUCKET/FOLDER?endpoint=https://s3.example.org
                - --keep=14
                - --config=/etc/rookery/cluster.toml
                # The admin API accepts no other host names than those of cluster.toml, but any IP address.
                - --url=http://$(ROOKERY_ADMIN_SERVICE_HOST):8180
              envFrom:
                - secretRef: {name: rookery-backup}
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: {drop: [ALL]}
              volumeMounts:
                - {name: settings, mountPath: /etc/rookery, readOnly: true}
                - {name: scratch, mountPath: /var/tmp}
          volumes:
            - name: settings
              secret: {secretName: rookery}
            - name: scratch
              emptyDir: {}
