# Written by '.ci/chart -update' from the chart with the hash cd86eb71b8b96716d2e6fb0f85adff67da0547342c4aa91d57b9947c13b6c47d.
---
# Source: atoll/templates/disruptionbudget.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: atoll
  namespace: "registry"
  labels:
    app.kubernetes.io/name: atoll
    app.kubernetes.io/instance: "atoll"
    app.kubernetes.io/managed-by: Helm
spec:
  maxUnavailable: 1
  # An unready pod may have the last copy of a shard. It can be evicted only while all others are ready, which says that it has none.
  unhealthyPodEvictionPolicy: IfHealthyBudget
  selector:
    matchLabels:
      app.kubernetes.io/name: atoll
      app.kubernetes.io/instance: "atoll"
      app.kubernetes.io/component: node

---
# Source: atoll/templates/configmap.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: atoll
  namespace: "registry"
  labels:
    app.kubernetes.io/name: atoll
    app.kubernetes.io/instance: "atoll"
    app.kubernetes.io/managed-by: Helm
data:
  atoll.yaml: |
    # The first forms a cluster only when all have answered that they belong to none.
    join:
      - atoll-0.atoll-nodes.registry.svc.cluster.local:5100
      - atoll-1.atoll-nodes.registry.svc.cluster.local:5100
      - atoll-2.atoll-nodes.registry.svc.cluster.local:5100
    audit:
      file: '-'
    registry:
      headers:
      - 'Revision: 1'

---
# Source: atoll/templates/services.yaml
apiVersion: v1
kind: Service
metadata:
  name: atoll-nodes
  namespace: "registry"
  labels:
    app.kubernetes.io/name: atoll
    app.kubernetes.io/instance: "atoll"
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/component: node
spec:
  clusterIP: None
  # Nodes must find each other to become ready.
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: atoll
    app.kubernetes.io/instance: "atoll"
    app.kubernetes.io/component: node
  ports:
    - {name: cluster, port: 5100, targetPort: cluster}
    - {name: operations, port: 5200, targetPort: operations}

---
# Source: atoll/templates/services.yaml
apiVersion: v1
kind: Service
metadata:
  name: atoll
  namespace: "registry"
  labels:
    app.kubernetes.io/name: atoll
    app.kubernetes.io/instance: "atoll"
    app.kubernetes.io/managed-by: Helm
spec:
  externalTrafficPolicy: "Local"
  type: "LoadBalancer"
  selector:
    app.kubernetes.io/name: atoll
    app.kubernetes.io/instance: "atoll"
    app.kubernetes.io/component: node
  ports:
    - name: https
      port: 443
      targetPort: registry

---
# Source: atoll/templates/statefulset.yaml
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: atoll
  namespace: "registry"
  labels:
    app.kubernetes.io/name: atoll
    app.kubernetes.io/instance: "atoll"
    app.kubernetes.io/managed-by: Helm
spec:
  replicas: 3
  serviceName: atoll-nodes
  selector: {"matchLabels":{"app.kubernetes.io/component":"node","app.kubernetes.io/instance":"atoll","app.kubernetes.io/name":"atoll"}}
  # No pod is ready before most of them run.
  podManagementPolicy: Parallel
  # Without a partition, a pod that is deleted during an upgrade comes back with the old values.
  updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 0}}
  # For so long the cluster's DNS may still answer with a pod's old address. Before 1.34, Kubernetes ignores this for Parallel
  # pods, so safety rests on the preStop hook, which waits until the other nodes reach each other.
  minReadySeconds: 30
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 100Gi}}
  template:
    metadata:
      labels:
        app.kubernetes.io/component: node
        app.kubernetes.io/instance: atoll
        app.kubernetes.io/name: atoll
      annotations:
        # Without the list of nodes, so that growing restarts none.
        checksum/config: "aed3990aec613de0c196cc0b3133cde68f5b20a364dbcf39a0b7a5fbc94e26d8"
        kubectl.kubernetes.io/default-container: atoll
    spec:
      terminationGracePeriodSeconds: 155
      affinity: {"podAntiAffinity":{"requiredDuringSchedulingIgnoredDuringExecution":[{"labelSelector":{"matchLabels":{"app.kubernetes.io/component":"node","app.kubernetes.io/instance":"atoll","app.kubernetes.io/name":"atoll"}},"topologyKey":"kubernetes.io/hostname"}]}}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: {"matchLabels":{"app.kubernetes.io/component":"node","app.kubernetes.io/instance":"atoll","app.kubernetes.io/name":"atoll"}}
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext: {"fsGroup":65532,"fsGroupChangePolicy":"OnRootMismatch","runAsGroup":65532,"runAsNonRoot":true,"runAsUser":65532,"seccompProfile":{"type":"RuntimeDefault"}}
      volumes:
        - name: config
          configMap: {name: atoll}
        - name: authority
          secret: {secretName: "nodes-authority"}
        - name: certs
          emptyDir: {medium: Memory}
        - name: tmp
          emptyDir: {}
        - name: tls
          secret: {secretName: "registry-tls"}
        - name: seal-key
          secret: {secretName: "atoll-seal", defaultMode: 0440}
      initContainers:
        # Signs this pod's certificate for the cluster port. The node never sees the authority's key.
        - name: certificate
          image: "atoll:dev"
          imagePullPolicy: IfNotPresent
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext: {"allowPrivilegeEscalation":false,"capabilities":{"drop":["ALL"]},"readOnlyRootFilesystem":true}
          resources: {"requests":{"cpu":"250m","memory":"512Mi"}}
          args: [cluster, certs, --dir, /certs, $(ATOLL_NAME)]
          env:
            - {name: ATOLL_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
          volumeMounts:
            - {name: certs, mountPath: /certs}
            - {name: authority, mountPath: /certs/ca.crt, subPath: tls.crt, readOnly: true}
            - {name: authority, mountPath: /certs/ca.key, subPath: tls.key, readOnly: true}
      containers:
        - name: atoll
          image: "atoll:dev"
          imagePullPolicy: IfNotPresent
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext: {"allowPrivilegeEscalation":false,"capabilities":{"drop":["ALL"]},"readOnlyRootFilesystem":true}
          resources: {"requests":{"cpu":"250m","memory":"512Mi"}}
          env:
            - {name: ATOLL_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: ATOLL_CONFIG, value: /etc/atoll/atoll.yaml}
            - {name: ATOLL_DATA, value: /data}
            - {name: ATOLL_CLUSTER_ADDRESS, value: "$(ATOLL_NAME).atoll-nodes.registry.svc.cluster.local:5100"}
            - {name: ATOLL_CLUSTER_CA, value: /certs/$(ATOLL_NAME)/ca.crt}
            - {name: ATOLL_CLUSTER_CERT, value: /certs/$(ATOLL_NAME)/node.crt}
            - {name: ATOLL_CLUSTER_KEY, value: /certs/$(ATOLL_NAME)/node.key}
            - {name: ATOLL_OPERATIONS_LISTEN, value: ":5200"}
            - {name: ATOLL_SHUTDOWN_TIMEOUT, value: 20s}
            - {name: ATOLL_REGISTRY_PUBLIC_URL, value: "https://registry.example.com"}
            - {name: ATOLL_REGISTRY_TLS_CERT, value: /tls/tls.crt}
            - {name: ATOLL_REGISTRY_TLS_KEY, value: /tls/tls.key}
            - {name: ATOLL_SEAL_KEY_FILE, value: /seal/seal.key}
            - {name: ATOLL_ZONE, valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: tmp, mountPath: /tmp}
            - {name: config, mountPath: /etc/atoll, readOnly: true}
            - {name: certs, mountPath: /certs, readOnly: true}
            - {name: tls, mountPath: /tls, readOnly: true}
            - {name: seal-key, mountPath: /seal, readOnly: true}
          args: [serve]
          ports:
            - name: registry
              containerPort: 5000
            - {name: cluster, containerPort: 5100}
            - {name: operations, containerPort: 5200}
          # A node checks all its metadata when it starts.
          startupProbe:
            httpGet: {path: /livez, port: operations}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 900
          # Never /readyz: a restart does not bring a quorum back.
          livenessProbe:
            httpGet: {path: /livez, port: operations}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # With ?budget, one pod stays unready until the cluster can do without any one node, so that no other pod is evicted.
          readinessProbe:
            httpGet: {path: "/readyz?budget", port: operations}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
          lifecycle:
            preStop:
              exec:
                command: [/atoll, upgrade, check, --data, /data, --wait, 120s]
---
# Source: atoll/templates/guard.yaml
# Stops an upgrade that would drop nodes which the cluster needs. Argo CD runs it as a PreSync hook, also before the first sync.
apiVersion: batch/v1
kind: Job
metadata:
  name: atoll-guard
  namespace: "registry"
  labels:
    app.kubernetes.io/name: atoll
    app.kubernetes.io/instance: "atoll"
    app.kubernetes.io/managed-by: Helm
  annotations:
    helm.sh/hook: pre-upgrade,pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
    argocd.argoproj.io/hook: PreSync
    argocd.argoproj.io/hook-delete-policy: BeforeHookCreation,HookSucceeded
spec:
  backoffLimit: 0
  # Where nothing deletes hooks, the next "kubectl apply" could not replace the Job.
  ttlSecondsAfterFinished: 900
  # A pod that can't start must not hold up the sync that corrects it.
  activeDeadlineSeconds: 240
  template:
    metadata:
      labels: {"app.kubernetes.io/instance":"atoll","app.kubernetes.io/name":"atoll-guard","sidecar.istio.io/inject":"false"}
      annotations: {"linkerd.io/inject":"disabled"}
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext: {"fsGroup":65532,"fsGroupChangePolicy":"OnRootMismatch","runAsGroup":65532,"runAsNonRoot":true,"runAsUser":65532,"seccompProfile":{"type":"RuntimeDefault"}}
      volumes:
        # While the hook runs, this still lists the pods from before the upgrade.
        - name: config
          configMap: {name: atoll, optional: true}
      containers:
        - name: guard
          image: "atoll:dev"
          imagePullPolicy: IfNotPresent
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext: {"allowPrivilegeEscalation":false,"capabilities":{"drop":["ALL"]},"readOnlyRootFilesystem":true}
          resources: {"limits":{"cpu":"500m","memory":"256Mi"},"requests":{"cpu":"10m","memory":"64Mi"}}
          args: [upgrade, replicas, "3", /etc/atoll/atoll.yaml]
          volumeMounts:
            - {name: config, mountPath: /etc/atoll, readOnly: true}

