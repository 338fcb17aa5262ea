version: 2
updates:
  - package-ecosystem: gomod
    directory: /
    schedule: {interval: weekly}
    allow:
      - {dependency-type: direct}
      # Go marks a tool's module as indirect, and Dependabot passes over those by default.
      - {dependency-name: google.golang.org/grpc/cmd/protoc-gen-go-grpc, dependency-type: all}
    groups:
      modules:
        patterns: ["*"]
        exclude-patterns: ["github.com/hashicorp/raft*"]
      # consensus relies on details of these, so their updates need a review of their own.
      raft:
        patterns: ["github.com/hashicorp/raft*"]
    ignore:
      # raft v1.8.0 needs go-metrics v0.7.0, which lacks a package that raft-boltdb imports.
      - {dependency-name: github.com/hashicorp/raft, versions: [">= 1.8.0"]}
      - {dependency-name: github.com/hashicorp/go-metrics, versions: [">= 0.7.0"]}
      # v4 reads stored rules otherwise.
      - {dependency-name: "go.yaml.in/yaml/*", versions: [">= 4"]}

  - package-ecosystem: gomod
    directory: /deploy/package
    schedule: {interval: monthly}
    allow:
      - {dependency-name: github.com/goreleaser/nfpm/v2, dependency-type: all}
    groups:
      packaging:
        patterns: ["*"]

  - package-ecosystem: github-actions
    directory: /
    schedule: {interval: monthly}
    groups:
      actions:
        patterns: ["*"]
