# The manual is docs/kubernetes.md, and examples/ has whole set-ups.

image:
  repository: atoll
  tag: ""                  # default: the chart's appVersion
  digest: ""
  pullPolicy: IfNotPresent # so that pods start while no registry answers
  pullSecrets: []          # names of Secrets

# Three nodes survive the loss of one, five that of two. Drain a node before you lower this. 0 is for edges alone.
replicas: 3

# A Job that stops an upgrade, a rollback or a sync of Argo CD if it would drop nodes that the cluster needs.
guard:
  enabled: true
  resources: {}            # default: small requests and limits. This and the next also apply to the Job that creates certificates
  podAnnotations: {}

# The name by which clients reach the registry, with the port unless it is 443.
host: ""

# Settings of docs/configuration.md. A change restarts the pods, one at a time.
# Helm does not check them: a pod with a wrong one ends, and its log names it.
config:
  audit:
    file: "-"

# Projects, users, robots, the policy and more, as in docs/apply.md. Each pod applies them when it starts and when they change.
# Helm does not check them: the log of the container apply names mistakes, and then nothing changes.
apply:
  files: {}                # file names like teams.yaml, each with its YAML, nested or as a text
  configMapName: ""        # or a ConfigMap of your own with such files
  secretName: ""           # a Secret whose keys the files can name, as in {file: /secrets/KEY}
  prune: false
  resources:               # left as it is, this gets small limits if the node's container has limits
    requests: {cpu: 10m, memory: 64Mi}

# Each pod's volume. Volumes outlive the release. Kubernetes refuses a later change of these values.
persistence:
  size: 100Gi
  storageClass: ""         # default: the cluster's

# Encrypts the secrets on the volumes. Once all pods have had the key, none starts without it.
seal:
  secretName: ""           # a Secret with the file seal.key from 'atoll cluster seal keygen'

# The certificate that clients see. Without secretName or issuerRef, a Job creates one from an authority of its own.
tls:
  enabled: true            # false where an ingress or a gateway terminates TLS
  secretName: ""           # a Secret with tls.crt and tls.key
  issuerRef: {}            # an issuer of cert-manager: name, kind, group

# The authority by which nodes know each other. Without either value, a Job creates one.
authority:
  secretName: ""           # a Secret with ca.crt and ca.key of 'atoll cluster certs', as tls.crt and tls.key
  certManager: false

service:
  type: ClusterIP
  port: 0                  # default: 443, or 80 without TLS
  nodePort: 0
  clusterIP: ""
  externalTrafficPolicy: "" # Local shows the nodes their clients' addresses
  trafficDistribution: ""
  loadBalancerClass: ""    # this and the next two also apply to the Services of redirects
  loadBalancerSourceRanges: []
  ipFamilyPolicy: ""
  annotations: {}

# Gives each pod an address, so that pulls use the links of all pods, wherever they enter. All clients must reach these addresses.
redirects:
  via: ""                  # services: a LoadBalancer for each pod. hostPorts: a port of each pod's host
  name: ""                 # each pod's DNS name; default: {pod}.HOST, or {host}.HOST with hostPorts
  port: 0                  # default: the Service's, or 5443 with hostPorts
  acrossZones: true        # false shares a crowd only among the pods of the zone where it enters
  certificateNames: []     # default: a wildcard for name
  annotations: {}          # of each pod's Service; {pod} and {ordinal} are replaced

# /readyz/read keeps pods in the Service without a quorum, for pulls by digest, but also a single pod that is cut off.
readinessPath: /readyz

ingress:
  enabled: false
  className: ""
  secretName: ""           # the certificate of host; cert-manager needs a name here, too
  annotations: {}

httpRoute:
  enabled: false
  parentRefs: []
  # timeouts: true  # whether the route lifts the limit on a request's time; by default it does, except on GKE

# A cache on each host, through which containerd pulls: docs/edge-hosts.md.
edges:
  enabled: false
  registryURL: ""          # default: https://HOST
  tokenSecretName: ""      # a Secret with the key token, from 'atoll edge token'; default: NAME-edge-token
  caConfigMapName: ""      # a ConfigMap with the ca.crt of the registry's certificate, unless that is public or the chart's own
  hostPath: ""             # default: /var/cache/atoll-edges/NAMESPACE/NAME
  maxSize: 20GiB
  zone: $(HOST_ZONE)       # SITE or SITE/RACK, which may use the variables of extraEnv
  ports: {pull: 5000, peers: 5300, metrics: 5301} # of the host
  containerd:
    enabled: true          # write hosts.toml
    configPath: /etc/containerd/certs.d
    configFile: ""         # containerd's config.toml, for a warning in the log if it would bypass the edge
    replace: false         # also where the hosts have other settings for this registry
  resources:
    requests: {cpu: 100m, memory: 128Mi}
  priorityClassName: ""
  serviceAccountName: ""
  nodeSelector: {kubernetes.io/os: linux}
  affinity: {}
  tolerations: [{operator: Exists}]
  extraEnv: []

# Keeps the cluster port among the nodes. The lists name peers as a NetworkPolicy does; an empty one admits everybody.
networkPolicy:
  enabled: false
  clients: []
  scrapers: []

monitoring:
  serviceMonitor: false
  rules: false             # a PrometheusRule; one release's rules watch all releases
  dashboard: false         # a ConfigMap for Grafana's sidecar
  interval: 30s
  labels: {}               # by which Prometheus selects the first two

# required: a pod waits rather than share a host, or leave the zones uneven. preferred: it does not.
spread:
  hosts: required
  zones: preferred

# How many pods a drain of hosts may evict, once the cluster can do without them: 1, or 0 to move each pod yourself.
maxUnavailable: 1
unhealthyPodEvictionPolicy: "" # default: IfHealthyBudget. AlwaysAllow also evicts unready pods that the cluster needs

# OnDelete leaves it to you when each pod is replaced.
updateStrategy: RollingUpdate

stop:
  checkSeconds: 120        # how long a pod waits until 'atoll upgrade check' lets it stop
  transferSeconds: 60      # then, shutdown-timeout

resources:
  requests: {cpu: 250m, memory: 512Mi}

# Leaves the user, the group and the fsGroup below to OpenShift.
openShift: false
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch # else each start changes every shard's file
  seccompProfile: {type: RuntimeDefault}

securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}

fullnameOverride: ""       # names the pods and their volumes, so never change it later
commonLabels: {}           # on all objects and pods
affinity: {}               # in addition to spread
clusterDomain: cluster.local
priorityClassName: ""
serviceAccountName: ""
nodeSelector: {}
tolerations: []
podLabels: {}
podAnnotations: {}
extraEnv: []
extraVolumes: []
extraVolumeMounts: []

# A CronJob that reports this Kubernetes cluster's images to the registry, so that no rule deletes them.
reporter:
  name: ""            # what the registry calls this cluster; empty for no reporter
  schedule: "*/10 * * * *"
  silentAfter: 1h
  audience: ""        # that of this cluster's issuer in atoll; default: the registry's host
  caConfigMapName: "" # has the registry's CA as ca.crt
  resources:
    requests: {cpu: 10m, memory: 64Mi}
    limits: {cpu: 500m, memory: 256Mi}

# For 'helm template --show-only templates/recover.yaml': a pod that runs 'atoll cluster recover' on a node's volume.
recover:
  node: ""
  flags: []
