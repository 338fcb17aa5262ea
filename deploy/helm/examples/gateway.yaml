# TLS ends at a Gateway, whose listener must allow routes of this namespace. One request carries a whole layer:
# NGINX Gateway Fabric needs a ClientSettingsPolicy with body.maxSize "0", and Traefik the timeout that ingress.yaml names.
host: registry.example.com
tls: {enabled: false}
httpRoute:
  enabled: true
  parentRefs:
    - {name: public, namespace: gateway, sectionName: https}

# Nodes believe the pod network about who the client is, so only the proxy may reach them.
config:
  registry:
    trusted-proxies: [10.244.0.0/16]
networkPolicy:
  enabled: true
  clients:
    - namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: gateway}}
