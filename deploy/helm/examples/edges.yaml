# An edge on each host, through which containerd pulls: docs/edge-hosts.md. Their pods wait until the running registry has made a token:
#   kubectl exec atoll-0 -- /atoll edge token --group hosts --ttl 365d --data /data > token
#   kubectl create secret generic atoll-edge-token --from-file token
service: {clusterIP: 10.96.0.50}
edges:
  enabled: true
  maxSize: 100GiB
