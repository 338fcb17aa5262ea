# From Harbor v2.15.2-0f3a9c1e at https://harbor.example.net, for 'atoll cluster apply --sync'.
# Run 'atoll retention pause' first, and 'atoll retention resume' only after the last import of images.
# Secrets to supply, in files relative to this one:
# - secrets/robot-payments-ci: the secret of robot$payments+ci
# - secrets/webhook-payments-deploy-to-staging-url: the URL of webhook payments+deploy-to-staging at https://127.0.0.1:1, which Harbor's web UI shows
# - secrets/webhook-payments-deploy-to-staging-header: the auth header of webhook payments+deploy-to-staging, which Harbor's web UI shows
# - secrets/registry-docker-hub: the password of acme at https://registry-1.docker.io (Harbor's registry "Docker Hub")
# - secrets/robot-backup: the secret of robot$backup
# - secrets/registry-east: the password of robot$west at https://127.0.0.1:2 (Harbor's registry "east")
# What has no equal, or works differently:
# - logins: configure auth.ldap with the prefix "ldap:" on each node. Harbor has the URL "ldaps://ldap.example.net", the base "ou=people,dc=example,dc=net", the name attribute "uid" and the filter "". Groups are named by their DNs, and count only below group-base, for which Harbor has ""
# - policy: the file replaces the rules of the default policy with some that give no more than Harbor does. Rules that you have written stay
# - users: the users in this file (1) have no password: give --secrets, or send each a link from 'atoll user invite'
# - project library: the retention rule (latestPushedK 1, repoMatches "**", matches "**") has no schedule, so Harbor deletes nothing by itself; it is left out, since atoll runs each rule
# - project payments: its limited guests pull by a rule of the policy, since a reader would also see the members: user:ldap:kim
# - project payments: the immutability rule (immutable, repoExcludes "tools/**", matches "[0-9].*") names the repositories that it matches today: add new ones to it
# - project payments: the immutability rule (immutable, repoMatches "**", matches "**") is disabled, and is left out
# - project payments: its gate for vulnerabilities admits nothing until the cluster has advisories, and no chart or model without an exception. Unlike Harbor, it goes on serving an image that it has admitted when a new advisory appears
# - project payments: the retention rule (always, repoMatches "**", matches "**") is disabled, and is left out
# - project payments: the retention rule (nDaysSinceLastPull 30, repoMatches "**", matches "**") keeps more: an untagged image stays for that time after a push or a pull
# - project payments: its retention rules name the repositories of today, since the immutability rule (immutable, repoExcludes "tools/**", matches "[0-9].*") protects no others here: add new ones to both
# - project payments: a further retention rule keeps the tags of the immutability rule (immutable, repoExcludes "tools/**", matches "[0-9].*") in payments/tools/lint, since Harbor's retention applies it there too
# - project payments: the exceptions for its CVE allowlist end after a year, which 'atoll status' announces
# - robot "robot$payments+ci": these permissions have no equal by themselves, and are left out: scan:create, tag:delete
# - robot "robot$payments+old": it expired on 2023-11-14, so it comes disabled and without a secret
# - robot "robot$legacy": left out: it logs in with a token of Harbor 2.1 or older, which only Harbor can check; replace it by a new robot in Harbor
# - webhook "Deploy to staging" of payments: these events have no equal: SCANNING_COMPLETED
# - webhook "Deploy to staging" of payments: its events have atoll's format cloudevents, not Harbor's: change the receiver if it reads them
# - webhook "chat" of payments: left out, since atoll sends no messages of the type slack
# - project payments: the setting auto_scan=true has no equal
# - project hub: the retention rule (nDaysSinceLastPull 7, repoMatches "**", matches "**") keeps more: an untagged image stays for that time after a push or a pull
# - robot "robot$backup": these permissions have no equal by themselves, and are left out: catalog:read
# - robot "robot$dropbox": it may push or delete where it may not pull, which has no equal
# - robot "robot$dropbox": these permissions have no equal by themselves, and are left out: repository:push
# - robot "robot$dropbox": it is disabled, so it comes without a secret
# - replication "To east": atoll always checks the certificate of https://127.0.0.1:2: add ca if the nodes don't trust it
# - replication "To east": it comes paused. After 'atoll mirror resume to-east' it runs every 10 minutes, in place of Harbor's trigger event_based
# - replication "To east": if two repositories get the same name at the target, Harbor mixes their tags, while a mirror reports them and copies neither
# - replication "To east": it deletes nothing: with delete, a mirror would take every tag that the source lacks, not only those that were deleted there
# - replication "base images": atoll always checks the certificate of https://127.0.0.1:2: add ca if the nodes don't trust it
# - replication "base images": it comes paused. After 'atoll mirror resume base-images' it runs every 10 minutes, in place of Harbor's trigger scheduled 0 0 3 * * *
# - replication "flattened": atoll always checks the certificate of https://127.0.0.1:2: add ca if the nodes don't trust it
# - replication "flattened": it comes paused. After 'atoll mirror resume flattened' it runs every 10 minutes, in place of Harbor's trigger
# - replication "flattened": if two repositories get the same name at the target, Harbor mixes their tags, while a mirror reports them and copies neither
# - replication "flattened": it is disabled in Harbor, so you may not want to resume it
# - replication "flattened": a mirror moves tags that differ at the target, which this rule leaves alone
# - replication "approved": left out: its filter by label (matches ["approved"]) has no equal
# - registry "spare": left out, since no proxy cache or replication rule uses it
# - settings: collect.untagged is 0, so untagged images stay unless a retention rule takes them; if Harbor's garbage collection deletes them, add a rule with untagged-after once you have moved
# - settings: auth.stale-as-anonymous is on, since Harbor serves public images to a wrong or expired login; 'atoll status' shows who relies on that
# - Harbor: its labels have no equal: "approved"
# - Harbor: its scanners have no equal: "Trivy"
# - Harbor: its API at /api/v2.0 ends with the move: change the scripts and health checks that call it
# - Harbor: its logs, scan results, pull counts, schedules of its own jobs and settings of its web UI stay behind

settings:
  auth.stale-as-anonymous: "true"
  collect.untagged: "0"
  projects.default-quota: 10GiB
  projects.self-service: "true"

policy:
  rules:
      - repositories: ["**"]
        subjects: ["group:admins"]
        rights: ["admin"]
      - repositories: ["**"]
        subjects: ["group:ldap:cn=platform,ou=groups,dc=example,dc=net", "user:ldap:omar"]
        rights: ["admin"]
      - repositories: ["payments/**"]
        subjects: ["user:ldap:kim"]
        rights: ["pull"]
  immutable: []

projects:
  "2":
    visibility: private
    members:
      user:ldap:kim: reader
    source-id: "4"
    rules: {}
  hub:
    visibility: public
    members: {}
    source-id: "3"
    rules:
      retention:
          - repositories: ["hub/**"]
            keep:
              pulled-within: 7d
              by-image: true
            untagged-after: 7d
  library:
    visibility: public
    members:
      user:admin: owner
    source-id: "1"
    rules: {}
  payments:
    visibility: private
    quota: 200GiB
    members:
      group:ldap:cn=ops,ou=berlin,dc=example,dc=net: maintainer
      group:ldap:cn=payments,ou=groups,dc=example,dc=net: developer
      user:ldap:lea: owner
      user:ldap:omar: maintainer
    exceptions:
      CVE-2024-3094:
        reason: on the project's CVE allowlist in Harbor
    source-id: "2"
    rules:
      immutable:
          - repositories: ["payments/**"]
            tags: ["v*", "release-*"]
          - repositories: ["payments/api"]
            tags: ["regex:[0-9]\\..*"]
      retention:
          - repositories: ["payments/api"]
            keep:
              newest: 2
              by-image: true
            untagged-after: 1d
          - repositories: ["payments/api", "payments/tools/lint"]
            keep:
              pulled-within: 30d
              by-image: true
            untagged-after: 30d
          - repositories: ["payments/api", "payments/tools/lint"]
            keep:
              pushed-within: 14d
              by-image: true
            untagged-after: 1d
          - repositories: ["payments/tools/lint"]
            keep:
              tags: ["regex:[0-9]\\..*"]
              by-image: true
            untagged-after: 1d
      gates:
          - repositories: ["payments/**"]
            vulnerabilities:
              severity: high
              ignore-unrated: true
            mode: enforce

users:
  admin:
    groups: [admins]
    source-id: "1"

robots:
  robot$backup:
    rules:
      - repositories: ['**']
        rights: [pull]
    secret: {file: secrets/robot-backup}
    source-id: "1"
  robot$dropbox:
    disabled: true
    source-id: "2"
  robot$payments+ci:
    project: payments
    description: Builds the API
    rules:
      - repositories: [payments/**]
        rights: [pull, push]
    secret: {file: secrets/robot-payments-ci}
    expires: "2100-01-01T00:00:00Z"
    source-id: "3"
  robot$payments+old:
    project: payments
    disabled: true
    rules:
      - repositories: [payments/**]
        rights: [pull, push]
    source-id: "4"

webhooks:
  payments+deploy-to-staging:
    project: payments
    url: {file: secrets/webhook-payments-deploy-to-staging-url}
    actions: [push]
    format: cloudevents
    headers:
      Authorization: {file: secrets/webhook-payments-deploy-to-staging-header}

upstreams:
  hub:
    url: https://registry-1.docker.io
    user: acme
    password: {file: secrets/registry-docker-hub}
    ttl: 0s
    default: false

mirrors:
  base-images:
    from: https://127.0.0.1:2
    user: robot$west
    password: {file: secrets/registry-east}
    repositories: [base/debian, base/alpine]
    prefix: library/
    paused: true
  flattened:
    from: https://127.0.0.1:2
    user: robot$west
    password: {file: secrets/registry-east}
    repositories: [a/*/**]
    prefix: library/
    strip: all
    paused: true
  to-east:
    to: https://127.0.0.1:2
    user: robot$west
    password: {file: secrets/registry-east}
    repositories: [payments/*/**]
    tags: [v*, latest]
    prefix: west/payments/
    strip: "1"
    paused: true

source: harbor.example.net
