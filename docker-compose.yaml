# Three nodes and a balancer on one machine, built from this clone. It needs only Docker, with Compose v2 or 1.29:
#
#   docker compose up --build --detach
#   docker compose exec n1 /atoll status
#
# The registry is then at 127.0.0.1:5000, or at REGISTRY_LISTEN. A Mac uses port 5000 itself, so set 127.0.0.1:5050 there.
# Nobody has to log in, so nobody is an operator in the web UI either. This turns logins on, and prints a password:
#
#   echo LOGINS=true >> .env
#   docker compose up --build --detach
#   docker compose exec n1 /atoll node health --wait 1m
#   docker compose exec n1 /atoll user add admin --group admins
#
# Without logins and TLS, keep REGISTRY_LISTEN on 127.0.0.1. For a network, use deploy/compose-production.yaml.
#
# If the image golang can't be pulled, build the program outside, and leave --build out:
#
#   CGO_ENABLED=0 GOOS=linux go build -trimpath -o deploy/atoll ./cmd/atoll
#   docker build --tag atoll:dev deploy

x-node: &node
  image: atoll:dev
  # It is built here, and Docker Hub is not asked for it.
  pull_policy: never
  command: ["serve"]
  depends_on:
    certs:
      condition: service_completed_successfully
  restart: unless-stopped
  # Longer than shutdown-timeout, so that running transfers can finish.
  stop_grace_period: 40s

x-environment: &environment
  # No ATOLL_REGISTRY_URL: clients reach the balancer only, so nobody redirects them.
  ATOLL_DATA: /data
  # The port on this machine is the balancer's, and behind it is a private network.
  ATOLL_REGISTRY_PLAIN_HTTP: "true"
  ATOLL_AUTH_ENABLED: "${LOGINS:-false}"
  # The first of the list forms the cluster, once all have answered.
  ATOLL_JOIN: n1:5100,n2:5100,n3:5100
  # For the balancer's probes; the network is private.
  ATOLL_OPERATIONS_LISTEN: ":5200"

services:
  # Makes what is missing of the certificates and ends. On machines of their own,
  # each node would get its own folder only, and ca.key would stay with the operator.
  certs:
    image: atoll:dev
    pull_policy: never
    build: {context: ., dockerfile: deploy/Dockerfile.source}
    command: ["cluster", "certs", "--dir", "/certs", "n1", "n2", "n3"]
    network_mode: none
    volumes: ["certs:/certs"]

  n1:
    <<: *node
    environment:
      <<: *environment
      ATOLL_NAME: n1
      ATOLL_CLUSTER_CA: /certs/n1/ca.crt
      ATOLL_CLUSTER_CERT: /certs/n1/node.crt
      ATOLL_CLUSTER_KEY: /certs/n1/node.key
    volumes: ["n1:/data", "certs:/certs:ro"]

  n2:
    <<: *node
    environment:
      <<: *environment
      ATOLL_NAME: n2
      ATOLL_CLUSTER_CA: /certs/n2/ca.crt
      ATOLL_CLUSTER_CERT: /certs/n2/node.crt
      ATOLL_CLUSTER_KEY: /certs/n2/node.key
    volumes: ["n2:/data", "certs:/certs:ro"]

  n3:
    <<: *node
    environment:
      <<: *environment
      ATOLL_NAME: n3
      ATOLL_CLUSTER_CA: /certs/n3/ca.crt
      ATOLL_CLUSTER_CERT: /certs/n3/node.crt
      ATOLL_CLUSTER_KEY: /certs/n3/node.key
    volumes: ["n3:/data", "certs:/certs:ro"]

  balancer:
    image: haproxy:2.6.17
    depends_on: [n1, n2, n3]
    ports: ["${REGISTRY_LISTEN:-127.0.0.1:5000}:5000"]
    restart: unless-stopped
    volumes: ["./deploy/haproxy.cfg:/usr/local/etc/haproxy/haproxy.cfg:ro"]

volumes:
  certs: {}
  n1: {}
  n2: {}
  n3: {}
