# Five nodes in zones, with certificates from cert-manager, watched by kube-prometheus-stack, backed up every night.
replicas: 5
host: registry.example.com
persistence: {size: 1Ti}
spread: {zones: required} # nodes know their zone from Kubernetes 1.35 on
service: {type: LoadBalancer, externalTrafficPolicy: Local}

# Each pod gets a balancer's address of its own, so that pulls use all five links. Pulls fail unless DNS has these addresses
# as atoll-0.registry.example.com and so on: external-dns publishes them by this annotation, or you do.
redirects:
  via: services
  annotations:
    external-dns.kubernetes.io/hostname: "{pod}.registry.example.com"
    external-dns.alpha.kubernetes.io/hostname: "{pod}.registry.example.com" # before external-dns 0.22

networkPolicy:
  enabled: true
  scrapers:
    - namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}

authority: {certManager: true}
tls:
  # An ACME issuer must solve by DNS: the Service has no port 80, and the pods' names are a wildcard.
  issuerRef: {kind: ClusterIssuer, name: letsencrypt}

monitoring:
  serviceMonitor: true
  rules: true
  dashboard: true
  labels: {release: kube-prometheus-stack}

# The claim is yours: ReadWriteMany, writable by user 65532, on other storage than the nodes' volumes.
# Create the key first, and keep a copy elsewhere, since no backup can be restored without it:
#   atoll backup keygen backup.key && kubectl create secret generic atoll-backup-key --from-file=backup.key
# While the claim or the Secret can't be mounted no pod can start:
# then upgrade without these lines, and delete the pods that wait.
config:
  backup: {to: /backup, key-file: /backup-key/backup.key}
extraVolumes:
  - {name: backup, persistentVolumeClaim: {claimName: atoll-backup}}
  - {name: backup-key, secret: {secretName: atoll-backup-key}}
extraVolumeMounts:
  - {name: backup, mountPath: /backup}
  - {name: backup-key, mountPath: /backup-key, readOnly: true}
