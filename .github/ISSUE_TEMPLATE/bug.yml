name: Bug report
description: atoll does something wrong.
labels: [bug]
body:
  - type: textarea
    id: problem
    attributes:
      label: What happened, and what did you expect?
      description: Give the commands that lead to it, and their exact output.
    validations: {required: true}
  - type: input
    id: version
    attributes:
      label: Version
      description: The output of `atoll version`.
    validations: {required: true}
  - type: textarea
    id: setup
    attributes:
      label: Setup
      description: The number of nodes, how they run (package, Compose, Helm), any load balancer, and the client with its version.
    validations: {required: true}
  - type: textarea
    id: debug
    attributes:
      label: Archives of atoll cluster debug
      description: |
        Run `atoll cluster debug --config /etc/atoll.yaml` on each machine that is involved, and attach the files `atoll-debug-TIME.tar.gz`.
        [The manual](https://github.com/atollregistry/atoll/blob/main/docs/troubleshooting.md#report-a-bug) has the command for Kubernetes.

        An archive has the status, settings, metrics, profiles and logs, and none of the cluster's secrets.
        It does name hosts, repositories, accounts and client addresses. **This issue is public, so review it first.**
