# The answers of a small site, by route. A list of a project that is not here is empty.
/systeminfo: {auth_mode: ldap_auth, harbor_version: v2.15.2-0f3a9c1e, registry_url: harbor.example.net}
/configurations:
  ldap_url: {value: "ldaps://ldap.example.net", editable: true}
  ldap_base_dn: {value: "ou=people,dc=example,dc=net", editable: true}
  ldap_uid: {value: uid, editable: true}
  ldap_group_admin_dn: {value: "cn=platform,ou=groups,dc=example,dc=net", editable: true}
  project_creation_restriction: {value: everyone, editable: true}
  storage_per_project: {value: 10737418240, editable: true}
  quota_per_project_enable: {value: true, editable: true}
  notification_enable: {value: true, editable: true}
/users:
  - {user_id: 3, username: lea, realname: Lea Roth, sysadmin_flag: false}
  - {user_id: 4, username: omar, realname: Omar Aziz, sysadmin_flag: true}
  - {user_id: 5, username: kim, sysadmin_flag: false}
/usergroups:
  - {id: 1, group_name: Payments team, group_type: 1, ldap_group_dn: "cn=payments,ou=groups,dc=example,dc=net"}
  - {id: 2, group_name: ops, group_type: 1, ldap_group_dn: "cn=ops,ou=berlin,dc=example,dc=net"}
  - {id: 3, group_name: ops (Paris), group_type: 1, ldap_group_dn: "cn=Ops,ou=paris,dc=example,dc=net"}
/projects:
  - {project_id: 1, name: library, metadata: {public: "true", retention_id: "2"}}
  - project_id: 2
    name: payments
    metadata: {public: "false", retention_id: "1", auto_scan: "true", prevent_vul: "true", severity: high, reuse_sys_cve_allowlist: "false", enable_content_trust: "false"}
    cve_allowlist: {items: [{cve_id: CVE-2024-3094}]}
  - {project_id: 3, name: hub, registry_id: 1, metadata: {public: "true", retention_id: "3", proxy_speed_kb: "-1"}}
  - {project_id: 4, name: "2", metadata: {public: "false"}}
/quotas:
  - {id: 1, ref: {id: 1, name: library}, hard: {storage: -1}, used: {storage: 0}}
  - {id: 2, ref: {id: 2, name: payments}, hard: {storage: 214748364800}, used: {storage: 1024}}
/projects/library/members:
  - {id: 1, entity_id: 1, entity_name: admin, entity_type: u, role_id: 1, role_name: projectAdmin}
/projects/payments/members:
  - {id: 2, entity_id: 3, entity_name: lea, entity_type: u, role_id: 1, role_name: projectAdmin}
  - {id: 3, entity_id: 1, entity_name: Payments team, entity_type: g, role_id: 2, role_name: developer}
  - {id: 4, entity_id: 2, entity_name: ops, entity_type: g, role_id: 4, role_name: maintainer}
  - {id: 5, entity_id: 4, entity_name: omar, entity_type: u, role_id: 4, role_name: maintainer}
  - {id: 6, entity_id: 5, entity_name: kim, entity_type: u, role_id: 5, role_name: limitedGuest}
/projects/2/members:
  - {id: 7, entity_id: 5, entity_name: kim, entity_type: u, role_id: 3, role_name: guest}
/projects/payments/repositories:
  - {id: 1, project_id: 2, name: payments/api, description: The API}
  - {id: 2, project_id: 2, name: payments/tools/lint}
/projects/payments/immutabletagrules:
  - id: 1
    action: immutable
    template: immutable_template
    tag_selectors: [{kind: doublestar, decoration: matches, pattern: "{v*,release-*}"}]
    scope_selectors: &all {repository: [{kind: doublestar, decoration: repoMatches, pattern: "**"}]}
  - id: 2
    action: immutable
    template: immutable_template
    tag_selectors: [{kind: doublestar, decoration: matches, pattern: "[0-9].*"}]
    scope_selectors: {repository: [{kind: doublestar, decoration: repoExcludes, pattern: "tools/**"}]}
  - id: 3
    disabled: true
    action: immutable
    template: immutable_template
    tag_selectors: [{kind: doublestar, decoration: matches, pattern: "**"}]
    scope_selectors: *all
/retentions/1:
  id: 1
  algorithm: or
  scope: {level: project, ref: 2}
  trigger: &nightly {kind: Schedule, settings: {cron: "0 0 0 * * *"}}
  rules:
    - action: retain
      template: latestPushedK
      params: {latestPushedK: 2}
      tag_selectors: &tagged [{kind: doublestar, decoration: matches, pattern: "**", extras: '{"untagged":false}'}]
      scope_selectors: {repository: [{kind: doublestar, decoration: repoMatches, pattern: api}]}
    - action: retain
      template: nDaysSinceLastPull
      params: {nDaysSinceLastPull: 30}
      tag_selectors: &any [{kind: doublestar, decoration: matches, pattern: "**", extras: '{"untagged":true}'}]
      scope_selectors: *all
    - action: retain
      template: nDaysSinceLastPush
      params: {nDaysSinceLastPush: 14}
      tag_selectors: *tagged
      scope_selectors: *all
    - {disabled: true, action: retain, template: always, params: {}, tag_selectors: *any, scope_selectors: *all}
/retentions/2:
  id: 2
  algorithm: or
  scope: {level: project, ref: 1}
  trigger: {kind: Schedule, settings: {cron: ""}}
  rules: [{action: retain, template: latestPushedK, params: {latestPushedK: 1}, tag_selectors: *any, scope_selectors: *all}]
/retentions/3:
  id: 3
  algorithm: or
  scope: {level: project, ref: 3}
  trigger: *nightly
  rules: [{action: retain, template: nDaysSinceLastPull, params: {nDaysSinceLastPull: 7}, tag_selectors: *any, scope_selectors: *all}]
/robots:
  - id: 1
    name: robot$backup
    level: system
    editable: true
    expires_at: -1
    permissions:
      - {kind: project, namespace: "*", access: [&pull {resource: repository, action: pull}, {resource: artifact, action: list}]}
      - {kind: system, namespace: /, access: [{resource: catalog, action: read}]}
  - id: 2
    name: robot$dropbox
    level: system
    editable: true
    disable: true
    expires_at: -1
    permissions: [{kind: project, namespace: payments, access: [&push {resource: repository, action: push}]}]
/robots 2:
  - id: 3
    name: robot$payments+ci
    description: "Builds\nthe API"
    level: project
    editable: true
    expires_at: 4102444800
    permissions: [{kind: project, namespace: payments, access: [*pull, *push, {resource: tag, action: delete}, {resource: scan, action: create}]}]
  - {id: 4, name: robot$payments+old, level: project, editable: true, expires_at: 1700000000, permissions: [{kind: project, namespace: payments, access: [*push]}]}
  - {id: 5, name: robot$legacy, level: project, editable: false, expires_at: -1, permissions: [{kind: project, namespace: payments, access: [*pull]}]}
/projects/payments/webhook/policies:
  - id: 1
    project_id: 2
    name: Deploy to staging
    enabled: true
    event_types: [PUSH_ARTIFACT, SCANNING_COMPLETED]
    targets: [{type: http, address: "https://127.0.0.1:1/hook/path-s3cret", auth_header: Bearer header-s3cret, payload_format: CloudEvents}]
  - {id: 2, project_id: 2, name: chat, enabled: true, event_types: [PUSH_ARTIFACT], targets: [{type: slack, address: "https://127.0.0.1:1/chat-s3cret"}]}
/registries:
  - {id: 1, name: Docker Hub, type: docker-hub, url: "https://hub.docker.com", credential: {type: basic, access_key: acme, access_secret: "*****"}}
  - &east {id: 2, name: east, type: harbor, url: "https://127.0.0.1:2", insecure: true, credential: {type: basic, access_key: robot$west, access_secret: "*****"}}
  - {id: 3, name: spare, type: docker-registry, url: "https://127.0.0.1:3"}
/replication/policies:
  - id: 1
    name: To east
    enabled: true
    override: true
    deletion: true
    src_registry: &local {name: Local, type: harbor, url: "http://core:8080"}
    dest_registry: *east
    dest_namespace: west/payments
    dest_namespace_replace_count: 1
    trigger: {type: event_based}
    filters: [{type: name, value: "payments/**"}, {type: tag, value: "{v*,latest}", decoration: matches}]
  - id: 2
    name: base images
    enabled: true
    override: true
    src_registry: *east
    dest_registry: *local
    dest_namespace: library
    dest_namespace_replace_count: 0
    trigger: {type: scheduled, trigger_settings: {cron: "0 0 3 * * *"}}
    filters: [{type: name, value: "base/{debian,alpine}"}]
  - {id: 3, name: flattened, src_registry: *east, dest_registry: *local, dest_namespace: library, dest_namespace_replace_count: -1, filters: [{type: name, value: "a/**"}]}
  - {id: 4, name: approved, src_registry: *local, dest_registry: *east, filters: [{type: label, value: [approved], decoration: matches}]}
/labels: [{id: 1, name: approved, scope: g}]
/scanners: [{uuid: 5b0c, name: Trivy, url: "http://trivy-adapter:8080"}]
/system/CVEAllowlist: {items: []}
