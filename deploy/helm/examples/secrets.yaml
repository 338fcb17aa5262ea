# Certificates from your own Secrets, behind a balancer that passes TLS on:
#   atoll certs --dir certs atoll-0
#   kubectl create secret tls nodes-authority --cert certs/ca.crt --key certs/ca.key
#   kubectl create secret tls registry-tls --cert registry.crt --key registry.key
host: registry.example.com
authority: {secretName: nodes-authority}
tls: {secretName: registry-tls}
service: {type: LoadBalancer, externalTrafficPolicy: Local}
