# Only a reporter, which tells a registry elsewhere what this Kubernetes cluster runs. See docs/running.md.
# Set image.repository and image.tag as for nodes.
#   kubectl create configmap registry-ca --from-file ca.crt
replicas: 0
host: registry.example.com
reporter:
  name: prod
  caConfigMapName: registry-ca # leave it out if the registry's certificate is public
