# How many pods serve the storefront.
replicas: 2

image:
  repository: REGISTRY/shop/web
  # By default the chart's appVersion.
  tag: ""

resources:
  requests: {cpu: 100m, memory: 128Mi}
  limits: {memory: 256Mi}

postgres:
  # Turn this off to use a database that exists.
  enabled: true
