# From Harbor v2.15.2-0f3a9c1e at https://harbor.example.net, for 'atoll apply'.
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
# - policy: the file replaces the cluster's policy with one that gives no more than Harbor does. If you keep the default policy instead, the group developers can pull and push in every project, even a private one
# - users: Harbor gives out no passwords, so the users in this file (1) have none: send each a link from 'atoll user invite'
# - project library: the retention rule (latestPushedK 1, repoMatches "**", matches "**") has no schedule, so Harbor deletes nothing by itself; it is left out, since atoll runs each rule
# - project payments: its limited guests pull by a rule of the policy, since a reader would also see the members: user:ldap:kim
# - project payments: the descriptions of its repositories (1) have no equal
# - project payments: the immutability rule (immutable, repoExcludes "tools/**", matches "[0-9].*") names the repositories that it matches today: add new ones to it
# - project payments: the immutability rule (immutable, repoMatches "**", matches "**") is disabled, and is left out
# - project payments: the retention rule (always, repoMatches "**", matches "**") is disabled, and is left out
# - project payments: the retention rule (nDaysSinceLastPull 30, repoMatches "**", matches "**") keeps more: an untagged image stays for that time after a push or a pull
# - project payments: its retention rules name the repositories of today, since the immutability rule (immutable, repoExcludes "tools/**", matches "[0-9].*") protects no others here: add new ones to both
# - robot "robot$payments+ci": these permissions have no equal by themselves, and are left out: scan:create, tag:delete
# - robot "robot$payments+old": it expired on 2023-11-14, so it comes disabled and without a secret
# - robot "robot$legacy": left out: it logs in with a token of Harbor 2.1 or older, which only Harbor can check
# - webhook "Deploy to staging" of payments: these events have no equal: SCANNING_COMPLETED
# - webhook "Deploy to staging" of payments: its events have atoll's format cloudevents, not Harbor's: change the receiver if it reads them
# - webhook "chat" of payments: left out, since atoll sends no messages of the type slack
# - project payments: the setting auto_scan=true has no equal
# - project payments: Harbor refuses pulls of vulnerable images (prevent_vul), and may refuse their import, too; atoll refuses them once you add a gate: see 'atoll gate --help'
# - project payments: its list of allowed CVEs (1) has no equal
# - project hub: the retention rule (nDaysSinceLastPull 7, repoMatches "**", matches "**") keeps more: an untagged image stays for that time after a push or a pull
# - robot "robot$backup": these permissions have no equal by themselves, and are left out: catalog:read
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
# - settings: collect.untagged is 0, so untagged images stay unless a retention rule takes them; if Harbor's garbage collection deletes them, set a time
# - Harbor: its labels have no equal: "approved"
# - Harbor: its scanners have no equal: "Trivy"
# - Harbor: its logs, scan results, pull counts, schedules of its own jobs and settings of its web UI stay behind

settings:
  collect.untagged: "0"
  projects.default-quota: 10GiB
  projects.self-service: "true"

policy:
  rules:
      - repositories: ["**"]
        subjects: ["group:admins", "user:ldap:omar", "group:ldap:cn=platform,ou=groups,dc=example,dc=net"]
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
  hub:
    visibility: public
    members: {}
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
  payments:
    visibility: private
    quota: 200GiB
    members:
      group:ldap:cn=ops,ou=berlin,dc=example,dc=net: maintainer
      group:ldap:cn=payments,ou=groups,dc=example,dc=net: developer
      user:ldap:lea: owner
      user:ldap:omar: maintainer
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

users:
  admin:
    groups: [admins]

robots:
  robot$backup:
    rules:
      - repositories: ['**']
        rights: [pull]
    secret: {file: secrets/robot-backup}
  robot$dropbox:
    disabled: true
  robot$payments+ci:
    project: payments
    description: Builds the API
    rules:
      - repositories: [payments/**]
        rights: [pull, push]
    secret: {file: secrets/robot-payments-ci}
    expires: "2100-01-01T00:00:00Z"
  robot$payments+old:
    project: payments
    disabled: true
    rules:
      - repositories: [payments/**]
        rights: [pull, push]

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
