# Certificates from your own Secrets, behind a balancer that passes TLS on:
#   atoll cluster certs --dir certs atoll-0
#   kubectl create secret tls nodes-authority --cert certs/ca.crt --key certs/ca.key
#   kubectl create secret tls registry-tls --cert registry.crt --key registry.key
#   atoll cluster seal keygen seal.key && kubectl create secret generic atoll-seal --from-file seal.key
host: registry.example.com
authority: {secretName: nodes-authority}
tls: {secretName: registry-tls}
seal: {secretName: atoll-seal}
service: {type: LoadBalancer, externalTrafficPolicy: Local}
