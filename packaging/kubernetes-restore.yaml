# Restores one node of kubernetes.yaml from its bucket. Write your image and your bucket below. Then:
#
# 1. Apply kubernetes.yaml with `replicas: 0` and `suspend: true`, and create its two secrets as before.
# 2. Delete the old volumes, if there are any: kubectl delete pvc data-rookery-0 data-rookery-1 data-rookery-2
# 3. for n in 0 1 2; do sed "s/NUMBER/$n/g" kubernetes-restore.yaml | kubectl apply -f -; done
# 4. kubectl wait --for=condition=complete --timeout=1h job --selector app=rookery-restore
# 5. Apply kubernetes.yaml with `replicas: 3`. Set `suspend: false` unless this is a rehearsal.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data-rookery-NUMBER
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 20Gi}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: rookery-restore-NUMBER
  labels: {app: rookery-restore}
spec:
  backoffLimit: 3
  ttlSecondsAfterFinished: 86400
  template:
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      securityContext:
        runAsUser: 10001
        runAsNonRoot: true
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: restore
          image: registry.example.org/rookery:latest
          command:
            - rookery
            - restore
            - s3://BUCKET/FOLDER?endpoint=https://s3.example.org
            - --config=/etc/rookery/cluster.toml
            - --name=rookery-NUMBER
          envFrom:
            - secretRef: {name: rookery-backup}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: settings, mountPath: /etc/rookery, readOnly: true}
      volumes:
        - name: data
          persistentVolumeClaim: {claimName: data-rookery-NUMBER}
        - name: settings
          secret: {secretName: rookery}
