# promtool test rules alerts_test.yaml
# In each test all is well for 10 minutes. Then the cause begins: the alert waits for its time, and fires.
rule_files: [alerts.yaml]
evaluation_interval: 1m
tests:
  - name: AtollDown
    interval: 1m
    input_series:
      - {series: 'up{job="atoll",instance="n1"}', values: 1x9 0x3}
    alert_rule_test:
      - {alertname: AtollDown, eval_time: 11m, exp_alerts: []}
    promql_expr_test:
      - expr: ALERTS{alertname="AtollDown"}
        eval_time: 12m
        exp_samples: [{labels: 'ALERTS{alertname="AtollDown",alertstate="firing",severity="critical",job="atoll"}', value: 1}]

  - name: AtollNotScraped
    interval: 1m
    input_series:
      - {series: 'up{job="atoll",instance="n1"}', values: 1x9 stale}
    alert_rule_test:
      - {alertname: AtollNotScraped, eval_time: 19m, exp_alerts: []}
    promql_expr_test:
      - expr: ALERTS{alertname="AtollNotScraped"}
        eval_time: 20m
        exp_samples: [{labels: 'ALERTS{alertname="AtollNotScraped",alertstate="firing",severity="critical"}', value: 1}]

  - name: AtollNoQuorum
    interval: 1m
    input_series:
      - {series: 'atoll_ready{job="atoll",instance="n1"}', values: 1x9 0x2}
    alert_rule_test:
      - {alertname: AtollNoQuorum, eval_time: 10m, exp_alerts: []}
    promql_expr_test:
      - expr: ALERTS{alertname="AtollNoQuorum"}
        eval_time: 11m
        exp_samples: [{labels: 'ALERTS{alertname="AtollNoQuorum",alertstate="firing",severity="critical",job="atoll"}', value: 1}]

  - name: AtollBlobsLost
    interval: 1m
    input_series:
      - {series: 'atoll_ready{job="atoll",instance="n1"}', values: 1x13}
      - {series: 'atoll_blobs{job="atoll",instance="n1",condition="lost"}', values: 0x9 2x3}
      - {series: 'atoll_blobs_out_of_reach{job="atoll",instance="n1"}', values: 0x13}
    alert_rule_test:
      - {alertname: AtollBlobsLost, eval_time: 11m, exp_alerts: []}
    promql_expr_test:
      - expr: ALERTS{alertname="AtollBlobsLost"}
        eval_time: 12m
        exp_samples: [{labels: 'ALERTS{alertname="AtollBlobsLost",alertstate="firing",severity="critical",job="atoll"}', value: 1}]

  - name: AtollBlobsLost leaves out blobs that are only out of reach
    interval: 1m
    input_series:
      - {series: 'atoll_ready{job="atoll",instance="n1"}', values: 1x13}
      - {series: 'atoll_blobs{job="atoll",instance="n1",condition="lost"}', values: 2x9 3x3}
      - {series: 'atoll_blobs_out_of_reach{job="atoll",instance="n1"}', values: 2x13}
    alert_rule_test:
      - {alertname: AtollBlobsLost, eval_time: 11m, exp_alerts: []}
    promql_expr_test:
      - expr: ALERTS{alertname="AtollBlobsLost"}
        eval_time: 12m
        exp_samples: [{labels: 'ALERTS{alertname="AtollBlobsLost",alertstate="firing",severity="critical",job="atoll"}', value: 1}]

  - name: AtollBlobsOutOfReach
    interval: 1m
    input_series:
      - {series: 'atoll_ready{job="atoll",instance="n1"}', values: 1x13}
      - {series: 'atoll_blobs_out_of_reach{job="atoll",instance="n1"}', values: 0x9 2x3}
    alert_rule_test:
      - {alertname: AtollBlobsOutOfReach, eval_time: 11m, exp_alerts: []}
    promql_expr_test:
      - expr: ALERTS{alertname="AtollBlobsOutOfReach"}
        eval_time: 12m
        exp_samples: [{labels: 'ALERTS{alertname="AtollBlobsOutOfReach",alertstate="firing",severity="critical",job="atoll"}', value: 1}]

  - name: AtollLostWrites
    interval: 1m
    input_series:
      - {series: 'atoll_node_lost_writes{job="atoll",instance="n1",name="n2"}', values: 0x11}
      - {series: 'atoll_node_lost_writes{job="atoll",instance="n1",name="n3"}', values: 0x9 1x1}
    alert_rule_test:
      - {alertname: AtollLostWrites, eval_time: 9m, exp_alerts: []}
    promql_expr_test:
      - expr: ALERTS{alertname="AtollLostWrites"}
        eval_time: 10m
        exp_samples: [{labels: 'ALERTS{alertname="AtollLostWrites",alertstate="firing",severity="critical",job="atoll",name="n3"}', value: 1}]

  - name: AtollHalted
    interval: 1m
    input_series:
      - {series: 'atoll_halted{job="atoll",instance="n1"}', values: 0x9 1x1}
    alert_rule_test:
      - {alertname: AtollHalted, eval_time: 9m, exp_alerts: []}
    promql_expr_test:
      - expr: ALERTS{alertname="AtollHalted"}
        eval_time: 10m
        exp_samples: [{labels: 'ALERTS{alertname="AtollHalted",alertstate="firing",severity="critical",job="atoll"}', value: 1}]

  - name: AtollRequestsFailing
    interval: 1m
    input_series:
      - {series: 'atoll_gateway_requests_total{job="atoll",instance="n1",status="404"}', values: 0+90x9 900+90x11}
      - {series: 'atoll_gateway_requests_total{job="atoll",instance="n1",operation="edge",status="200"}', values: 0+100000x21}
      - {series: 'atoll_gateway_requests_total{job="atoll",instance="n1",status="503"}', values: 0+4x9 936+900x11}
    alert_rule_test:
      - {alertname: AtollRequestsFailing, eval_time: 19m, exp_alerts: []}
    promql_expr_test:
      - expr: ALERTS{alertname="AtollRequestsFailing"}
        eval_time: 20m
        exp_samples: [{labels: 'ALERTS{alertname="AtollRequestsFailing",alertstate="firing",severity="critical",job="atoll"}', value: 1}]

  - name: AtollAuditFailing
    interval: 1m
    input_series:
      - {series: 'atoll_gateway_audit_failures_total{job="atoll",instance="n1"}', values: 0+0x9 1+1x1}
    alert_rule_test:
      - {alertname: AtollAuditFailing, eval_time: 9m, exp_alerts: []}
    promql_expr_test:
      - expr: ALERTS{alertname="AtollAuditFailing"}
        eval_time: 10m
        exp_samples: [{labels: 'ALERTS{alertname="AtollAuditFailing",alertstate="firing",severity="critical",job="atoll",instance="n1"}', value: 1}]

  - name: AtollBackupOverdue
    interval: 1m
    input_series:
      - {series: 'atoll_backup_overdue{job="atoll",instance="n1"}', values: 0x9 1x16}
    alert_rule_test:
      - {alertname: AtollBackupOverdue, eval_time: 24m, exp_alerts: []}
    promql_expr_test:
      - expr: ALERTS{alertname="AtollBackupOverdue"}
        eval_time: 25m
        exp_samples: [{labels: 'ALERTS{alertname="AtollBackupOverdue",alertstate="firing",severity="critical",job="atoll"}', value: 1}]

  - name: AtollNodeDown
    interval: 1m
    input_series:
      - {series: 'atoll_ready{job="atoll",instance="n1"}', values: 1x16}
      - {series: 'atoll_node_state{job="atoll",instance="n1",name="n3",state="down"}', values: 0x9 1x6}
      - {series: 'atoll_node_state{job="atoll",instance="n1",name="n2",state="draining"}', values: 1x16}
    alert_rule_test:
      - {alertname: AtollNodeDown, eval_time: 14m, exp_alerts: []}
    promql_expr_test:
      - expr: ALERTS{alertname="AtollNodeDown"}
        eval_time: 15m
        exp_samples: [{labels: 'ALERTS{alertname="AtollNodeDown",alertstate="firing",severity="warning",job="atoll",name="n3"}', value: 1}]

  - name: AtollNodeNotReady
    interval: 1m
    input_series:
      - {series: 'atoll_ready{job="atoll",instance="n1"}', values: 1x16}
      - {series: 'atoll_ready{job="atoll",instance="n2"}', values: 1x9 0x6}
    alert_rule_test:
      - {alertname: AtollNodeNotReady, eval_time: 14m, exp_alerts: []}
    promql_expr_test:
      - expr: ALERTS{alertname="AtollNodeNotReady"}
        eval_time: 15m
        exp_samples: [{labels: 'ALERTS{alertname="AtollNodeNotReady",alertstate="firing",severity="warning",job="atoll",instance="n2"}', value: 1}]

  - name: AtollScrapeFailing
    interval: 1m
    input_series:
      - {series: 'up{job="atoll",instance="n1"}', values: 1x21}
      - {series: 'up{job="atoll",instance="n2"}', values: 1x9 0x11}
    alert_rule_test:
      - {alertname: AtollScrapeFailing, eval_time: 19m, exp_alerts: []}
    promql_expr_test:
      - expr: ALERTS{alertname="AtollScrapeFailing"}
        eval_time: 20m
        exp_samples: [{labels: 'ALERTS{alertname="AtollScrapeFailing",alertstate="firing",severity="warning",job="atoll",instance="n2"}', value: 1}]

  - name: AtollNodeProblem
    interval: 1m
    input_series:
      - {series: 'atoll_own_problems{job="atoll",instance="n1"}', values: 0x9 1x11}
    alert_rule_test:
      - {alertname: AtollNodeProblem, eval_time: 19m, exp_alerts: []}
    promql_expr_test:
      - expr: ALERTS{alertname="AtollNodeProblem"}
        eval_time: 20m
        exp_samples: [{labels: 'ALERTS{alertname="AtollNodeProblem",alertstate="firing",severity="warning",job="atoll",instance="n1"}', value: 1}]

  - name: AtollBlobsDegraded
    interval: 1m
    input_series:
      - {series: 'atoll_ready{job="atoll",instance="n1"}', values: 1x71}
      - {series: 'atoll_blobs{job="atoll",instance="n1",condition="degraded"}', values: 0x9 2x61}
    alert_rule_test:
      - {alertname: AtollBlobsDegraded, eval_time: 69m, exp_alerts: []}
    promql_expr_test:
      - expr: ALERTS{alertname="AtollBlobsDegraded"}
        eval_time: 70m
        exp_samples: [{labels: 'ALERTS{alertname="AtollBlobsDegraded",alertstate="firing",severity="warning",job="atoll"}', value: 1}]

  - name: AtollFewerFailuresSurvived
    interval: 1m
    input_series:
      - {series: 'atoll_ready{job="atoll",instance="n1"}', values: 1x71}
      - {series: 'atoll_survives_nodes_expected{job="atoll",instance="n1"}', values: 2x71}
      - {series: 'atoll_survives_nodes{job="atoll",instance="n1"}', values: 2x9 1x61}
    alert_rule_test:
      - {alertname: AtollFewerFailuresSurvived, eval_time: 69m, exp_alerts: []}
    promql_expr_test:
      - expr: ALERTS{alertname="AtollFewerFailuresSurvived"}
        eval_time: 70m
        exp_samples: [{labels: 'ALERTS{alertname="AtollFewerFailuresSurvived",alertstate="firing",severity="warning",job="atoll"}', value: 1}]

  - name: AtollTwoVoters
    interval: 1m
    input_series:
      - {series: 'atoll_ready{job="atoll",instance="n1"}', values: 1x71}
      - {series: 'atoll_voters{job="atoll",instance="n1"}', values: 3x9 2x61}
    alert_rule_test:
      - {alertname: AtollTwoVoters, eval_time: 69m, exp_alerts: []}
    promql_expr_test:
      - expr: ALERTS{alertname="AtollTwoVoters"}
        eval_time: 70m
        exp_samples: [{labels: 'ALERTS{alertname="AtollTwoVoters",alertstate="firing",severity="warning",job="atoll"}', value: 1}]

  - name: AtollZoneLossNotSurvived
    interval: 1m
    input_series:
      - {series: 'atoll_ready{job="atoll",instance="n1"}', values: 1x41}
      - {series: 'atoll_survives_zone_expected{job="atoll",instance="n1"}', values: 0x9 1x31}
      - {series: 'atoll_survives_zone{job="atoll",instance="n1"}', values: 0x41}
    alert_rule_test:
      - {alertname: AtollZoneLossNotSurvived, eval_time: 39m, exp_alerts: []}
    promql_expr_test:
      - expr: ALERTS{alertname="AtollZoneLossNotSurvived"}
        eval_time: 40m
        exp_samples: [{labels: 'ALERTS{alertname="AtollZoneLossNotSurvived",alertstate="firing",severity="warning",job="atoll"}', value: 1}]

  - name: AtollNodeRolledBack
    interval: 1m
    input_series:
      - {series: 'atoll_node_rolled_back{job="atoll",instance="n1",name="n2"}', values: 0x13}
      - {series: 'atoll_node_rolled_back{job="atoll",instance="n1",name="n3"}', values: 0x9 1x3}
    alert_rule_test:
      - {alertname: AtollNodeRolledBack, eval_time: 11m, exp_alerts: []}
    promql_expr_test:
      - expr: ALERTS{alertname="AtollNodeRolledBack"}
        eval_time: 12m
        exp_samples: [{labels: 'ALERTS{alertname="AtollNodeRolledBack",alertstate="firing",severity="warning",job="atoll",name="n3"}', value: 1}]

  - name: AtollSlowSyncs
    interval: 1m
    input_series:
      - {series: 'atoll_node_sync_seconds{job="atoll",instance="n1",name="n2"}', values: 0.099x21}
      - {series: 'atoll_node_sync_seconds{job="atoll",instance="n1",name="n3"}', values: 0.002x9 0.1x11}
    alert_rule_test:
      - {alertname: AtollSlowSyncs, eval_time: 19m, exp_alerts: []}
    promql_expr_test:
      - expr: ALERTS{alertname="AtollSlowSyncs"}
        eval_time: 20m
        exp_samples: [{labels: 'ALERTS{alertname="AtollSlowSyncs",alertstate="firing",severity="warning",job="atoll",name="n3"}', value: 1}]

  - name: AtollNodeSetAside
    interval: 1m
    input_series:
      - {series: 'atoll_network_set_aside{job="atoll",instance="n1",name="n2",fault="none",direction="none"}', values: 0x5}
      - {series: 'atoll_network_set_aside{job="atoll",instance="n1",name="n3",fault="slow",direction="inbound"}', values: 1x5}
    alert_rule_test:
      - {alertname: AtollNodeSetAside, eval_time: 1m, exp_alerts: []}
    promql_expr_test:
      - expr: ALERTS{alertname="AtollNodeSetAside"}
        eval_time: 2m
        exp_samples: [{labels: 'ALERTS{alertname="AtollNodeSetAside",alertstate="firing",severity="warning",job="atoll",name="n3",fault="slow",direction="inbound"}', value: 1}]

  - name: AtollDiskFailed
    interval: 1m
    input_series:
      - {series: 'atoll_ready{job="atoll",instance="n1"}', values: 1x12}
      - {series: 'atoll_disk_in_service{job="atoll",instance="n1",name="n3",folder="/disk2"}', values: 1x9 0x2}
    alert_rule_test:
      - {alertname: AtollDiskFailed, eval_time: 10m, exp_alerts: []}
    promql_expr_test:
      - expr: ALERTS{alertname="AtollDiskFailed"}
        eval_time: 11m
        exp_samples: [{labels: 'ALERTS{alertname="AtollDiskFailed",alertstate="firing",severity="warning",job="atoll",name="n3",folder="/disk2"}', value: 1}]

  - name: AtollShardsDamaged
    interval: 1m
    input_series:
      - {series: 'atoll_scrub_pass_damaged_shards{job="atoll",instance="n1"}', values: 0x11}
      - {series: 'atoll_scrub_pass_missing_shards{job="atoll",instance="n1"}', values: 0x9 2x1}
    alert_rule_test:
      - {alertname: AtollShardsDamaged, eval_time: 9m, exp_alerts: []}
    promql_expr_test:
      - expr: ALERTS{alertname="AtollShardsDamaged"}
        eval_time: 10m
        exp_samples: [{labels: 'ALERTS{alertname="AtollShardsDamaged",alertstate="firing",severity="warning",job="atoll",instance="n1"}', value: 1}]

  - name: AtollScrubOverdue
    interval: 1m
    input_series:
      - {series: 'atoll_scrub_overdue{job="atoll",instance="n1"}', values: 0x9 1x61}
    alert_rule_test:
      - {alertname: AtollScrubOverdue, eval_time: 69m, exp_alerts: []}
    promql_expr_test:
      - expr: ALERTS{alertname="AtollScrubOverdue"}
        eval_time: 70m
        exp_samples: [{labels: 'ALERTS{alertname="AtollScrubOverdue",alertstate="firing",severity="warning",job="atoll",instance="n1"}', value: 1}]

  - name: AtollImageWithdrawn
    interval: 1m
    input_series:
      - {series: 'atoll_images_withdrawn_soon{job="atoll",instance="n1"}', values: 0x9 1x11}
    alert_rule_test:
      - {alertname: AtollImageWithdrawn, eval_time: 10m, exp_alerts: []}
    promql_expr_test:
      - expr: ALERTS{alertname="AtollImageWithdrawn"}
        eval_time: 11m
        exp_samples: [{labels: 'ALERTS{alertname="AtollImageWithdrawn",alertstate="firing",severity="warning",job="atoll"}', value: 1}]

  - name: AtollReporterSilent
    interval: 1m
    input_series:
      - {series: 'atoll_reporters_silent{job="atoll",instance="n1"}', values: 0x9 1x11}
    alert_rule_test:
      - {alertname: AtollReporterSilent, eval_time: 19m, exp_alerts: []}
    promql_expr_test:
      - expr: ALERTS{alertname="AtollReporterSilent"}
        eval_time: 20m
        exp_samples: [{labels: 'ALERTS{alertname="AtollReporterSilent",alertstate="firing",severity="warning",job="atoll"}', value: 1}]

  - name: AtollSpaceLow
    interval: 1m
    input_series:
      - {series: 'atoll_ready{job="atoll",instance="n1"}', values: 1x41}
      - {series: 'atoll_node_free_bytes{job="atoll",instance="n1",name="n3"}', values: 21x9 19x31}
      - {series: 'atoll_node_capacity_bytes{job="atoll",instance="n1",name="n3"}', values: 100x41}
    alert_rule_test:
      - {alertname: AtollSpaceLow, eval_time: 39m, exp_alerts: []}
    promql_expr_test:
      - expr: ALERTS{alertname="AtollSpaceLow"}
        eval_time: 40m
        exp_samples: [{labels: 'ALERTS{alertname="AtollSpaceLow",alertstate="firing",severity="warning",job="atoll",name="n3"}', value: 1}]

  - name: AtollStateLacksRoom
    interval: 1m
    input_series:
      - {series: 'atoll_state_free_bytes{job="atoll",instance="n1"}', values: 100x26}
      - {series: 'atoll_state_needed_bytes{job="atoll",instance="n1"}', values: 20x26}
      - {series: 'atoll_state_bytes{job="atoll",instance="n1"}', values: 10x26}
      - {series: 'atoll_state_bytes{job="atoll",instance="n2"}', values: 90x9 91x16}
    alert_rule_test:
      - {alertname: AtollStateLacksRoom, eval_time: 24m, exp_alerts: []}
    promql_expr_test:
      - expr: ALERTS{alertname="AtollStateLacksRoom"}
        eval_time: 25m
        exp_samples: [{labels: 'ALERTS{alertname="AtollStateLacksRoom",alertstate="firing",severity="warning",job="atoll",instance="n1"}', value: 1}]

  - name: AtollNodeFull
    interval: 1m
    input_series:
      - {series: 'atoll_ready{job="atoll",instance="n1"}', values: 1x16}
      - {series: 'atoll_node_full{job="atoll",instance="n1",name="n3"}', values: 0x9 1x6}
    alert_rule_test:
      - {alertname: AtollNodeFull, eval_time: 14m, exp_alerts: []}
    promql_expr_test:
      - expr: ALERTS{alertname="AtollNodeFull"}
        eval_time: 15m
        exp_samples: [{labels: 'ALERTS{alertname="AtollNodeFull",alertstate="firing",severity="warning",job="atoll",name="n3"}', value: 1}]

  - name: AtollClientsRefused
    interval: 1m
    input_series:
      - {series: 'atoll_gateway_limit_refused_total{job="atoll",instance="n1",limit="failed_logins"}', values: 0+9x9 90+9x16}
      - {series: 'atoll_gateway_limit_refused_total{job="atoll",instance="n1",limit="uploads"}', values: 0+0x9 1+1x16}
      - {series: 'atoll_gateway_connections_refused_total{job="atoll",instance="n1"}', values: 0+0x9 0+0x16}
    alert_rule_test:
      - {alertname: AtollClientsRefused, eval_time: 24m, exp_alerts: []}
    promql_expr_test:
      - expr: ALERTS{alertname="AtollClientsRefused"}
        eval_time: 25m
        exp_samples: [{labels: 'ALERTS{alertname="AtollClientsRefused",alertstate="firing",severity="warning",job="atoll",instance="n1"}', value: 1}]

  - name: AtollCertificateExpiring
    interval: 1m
    input_series:
      - {series: 'atoll_gateway_certificate_expiry_timestamp_seconds{job="atoll",instance="n1"}', values: 1296000x9 1123200x16}
      - {series: 'atoll_gateway_certificate_lifetime_seconds{job="atoll",instance="n1"}', values: 7257600x26}
    alert_rule_test:
      - {alertname: AtollCertificateExpiring, eval_time: 24m, exp_alerts: []}
    promql_expr_test:
      - expr: ALERTS{alertname="AtollCertificateExpiring"}
        eval_time: 25m
        exp_samples: [{labels: 'ALERTS{alertname="AtollCertificateExpiring",alertstate="firing",severity="warning",job="atoll",instance="n1"}', value: 1}]

  - name: AtollNodeCertificateExpiring
    interval: 1m
    input_series:
      - {series: 'atoll_cluster_certificate_expiry_timestamp_seconds{job="atoll",instance="n1",name="n3"}', values: 1296000x9 1123200x16}
      - {series: 'atoll_cluster_certificate_lifetime_seconds{job="atoll",instance="n1",name="n3"}', values: 7257600x26}
    alert_rule_test:
      - {alertname: AtollNodeCertificateExpiring, eval_time: 24m, exp_alerts: []}
    promql_expr_test:
      - expr: ALERTS{alertname="AtollNodeCertificateExpiring"}
        eval_time: 25m
        exp_samples: [{labels: 'ALERTS{alertname="AtollNodeCertificateExpiring",alertstate="firing",severity="warning",job="atoll",name="n3"}', value: 1}]

  - name: AtollRobotSecretExpiring
    interval: 1m
    input_series:
      - {series: 'atoll_ready{job="atoll",instance="n1"}', values: 1x26}
      - {series: 'atoll_secrets_expiring{job="atoll",instance="n1",kind="robot"}', values: 0x9 1x16}
      - {series: 'atoll_secrets_expiring{job="atoll",instance="n1",kind="user"}', values: 1x26}
    alert_rule_test:
      - {alertname: AtollRobotSecretExpiring, eval_time: 24m, exp_alerts: []}
    promql_expr_test:
      - expr: ALERTS{alertname="AtollRobotSecretExpiring"}
        eval_time: 25m
        exp_samples: [{labels: 'ALERTS{alertname="AtollRobotSecretExpiring",alertstate="firing",severity="warning",job="atoll"}', value: 1}]

  - name: AtollWebhookBehind
    interval: 1m
    input_series:
      - {series: 'atoll_ready{job="atoll",instance="n1"}', values: 1x11}
      - {series: 'atoll_webhook_oldest_age_seconds{job="atoll",instance="n1",webhook="ci"}', values: 890x9 910x1}
    alert_rule_test:
      - {alertname: AtollWebhookBehind, eval_time: 9m, exp_alerts: []}
    promql_expr_test:
      - expr: ALERTS{alertname="AtollWebhookBehind"}
        eval_time: 10m
        exp_samples: [{labels: 'ALERTS{alertname="AtollWebhookBehind",alertstate="firing",severity="warning",job="atoll",webhook="ci"}', value: 1}]

  - name: AtollWebhookRefused
    interval: 1m
    input_series:
      - {series: 'atoll_ready{job="atoll",instance="n1"}', values: 1x16}
      - {series: 'atoll_webhook_set_aside_events{job="atoll",instance="n1",webhook="ci"}', values: 0x9 1x6}
    alert_rule_test:
      - {alertname: AtollWebhookRefused, eval_time: 14m, exp_alerts: []}
    promql_expr_test:
      - expr: ALERTS{alertname="AtollWebhookRefused"}
        eval_time: 15m
        exp_samples: [{labels: 'ALERTS{alertname="AtollWebhookRefused",alertstate="firing",severity="warning",job="atoll",webhook="ci"}', value: 1}]

  - name: AtollMirrorFailing
    interval: 1m
    input_series:
      - {series: 'up{job="atoll",instance="n1"}', values: 1x26}
      - {series: 'atoll_ready{job="atoll",instance="n1"}', values: 1x26}
      - {series: 'atoll_mirror_failed_runs{job="atoll",instance="n1",mirror="west"}', values: 0x9 1x16}
      - {series: 'atoll_mirror_paused{job="atoll",instance="n1",mirror="west"}', values: 0x26}
      - {series: 'atoll_mirror_failed_runs{job="atoll",instance="n1",mirror="paused"}', values: 1x26}
      - {series: 'atoll_mirror_paused{job="atoll",instance="n1",mirror="paused"}', values: 1x26}
    alert_rule_test:
      - {alertname: AtollMirrorFailing, eval_time: 24m, exp_alerts: []}
    promql_expr_test:
      - expr: ALERTS
        eval_time: 25m
        exp_samples: [{labels: 'ALERTS{alertname="AtollMirrorFailing",alertstate="firing",severity="warning",job="atoll",mirror="west"}', value: 1}]

  - name: AtollMirrorHeld
    interval: 1m
    input_series:
      - {series: 'up{job="atoll",instance="n1"}', values: 1x16}
      - {series: 'atoll_ready{job="atoll",instance="n1"}', values: 1x16}
      - {series: 'atoll_mirror_held{job="atoll",instance="n1",mirror="west"}', values: 0x9 1x6}
      - {series: 'atoll_mirror_paused{job="atoll",instance="n1",mirror="west"}', values: 0x16}
      - {series: 'atoll_mirror_held{job="atoll",instance="n1",mirror="paused"}', values: 1x16}
      - {series: 'atoll_mirror_paused{job="atoll",instance="n1",mirror="paused"}', values: 1x16}
    alert_rule_test:
      - {alertname: AtollMirrorHeld, eval_time: 14m, exp_alerts: []}
    promql_expr_test:
      - expr: ALERTS
        eval_time: 15m
        exp_samples: [{labels: 'ALERTS{alertname="AtollMirrorHeld",alertstate="firing",severity="warning",job="atoll",mirror="west"}', value: 1}]

  - name: AtollAdvisoriesOld
    interval: 1m
    input_series:
      - {series: 'up{job="atoll",instance="n1"}', values: 1x26}
      - {series: 'atoll_ready{job="atoll",instance="n1"}', values: 1x26}
      - {series: 'atoll_advisories_old{job="atoll",instance="n1"}', values: 0x9 1x16}
    alert_rule_test:
      - {alertname: AtollAdvisoriesOld, eval_time: 24m, exp_alerts: []}
    promql_expr_test:
      - expr: ALERTS
        eval_time: 25m
        exp_samples: [{labels: 'ALERTS{alertname="AtollAdvisoriesOld",alertstate="firing",severity="warning",job="atoll"}', value: 1}]

  - name: AtollAdvisoriesFailing
    interval: 1m
    input_series:
      - {series: 'up{job="atoll",instance="n1"}', values: 1x71}
      - {series: 'atoll_ready{job="atoll",instance="n1"}', values: 1x71}
      - {series: 'atoll_advisories_failed_refreshes{job="atoll",instance="n1"}', values: 0x9 1x61}
    alert_rule_test:
      - {alertname: AtollAdvisoriesFailing, eval_time: 69m, exp_alerts: []}
    promql_expr_test:
      - expr: ALERTS
        eval_time: 70m
        exp_samples: [{labels: 'ALERTS{alertname="AtollAdvisoriesFailing",alertstate="firing",severity="warning",job="atoll"}', value: 1}]

  - name: AtollUpstreamFailing
    interval: 1m
    input_series:
      - {series: 'up{job="atoll",instance="n1"}', values: 1x26}
      - {series: 'atoll_upstream_requests_total{job="atoll",instance="n1",upstream="hub",result="missing"}', values: 0+9x26}
      - {series: 'atoll_upstream_requests_total{job="atoll",instance="n1",upstream="hub",result="failed"}', values: 0+1x9 99+90x16}
      - {series: 'atoll_upstream_requests_total{job="atoll",instance="n1",upstream="once",result="failed"}', values: 0x9 1x16}
      - {series: 'atoll_gateway_requests_total{job="atoll",instance="n1",status="502"}', values: 0+1x9 99+90x16}
    alert_rule_test:
      - {alertname: AtollUpstreamFailing, eval_time: 24m, exp_alerts: []}
    promql_expr_test:
      - expr: ALERTS
        eval_time: 25m
        exp_samples: [{labels: 'ALERTS{alertname="AtollUpstreamFailing",alertstate="firing",severity="warning",job="atoll",upstream="hub"}', value: 1}]

  - name: AtollBackupFailing
    interval: 1m
    input_series:
      - {series: 'atoll_backup_failing{job="atoll",instance="n1"}', values: 0x9 1x31}
    alert_rule_test:
      - {alertname: AtollBackupFailing, eval_time: 39m, exp_alerts: []}
    promql_expr_test:
      - expr: ALERTS{alertname="AtollBackupFailing"}
        eval_time: 40m
        exp_samples: [{labels: 'ALERTS{alertname="AtollBackupFailing",alertstate="firing",severity="warning",job="atoll",instance="n1"}', value: 1}]

  - name: AtollRestoreUnfinished
    interval: 1m
    input_series:
      - {series: 'atoll_ready{job="atoll",instance="n1"}', values: 1x71}
      - {series: 'atoll_restore_unfinished{job="atoll",instance="n1"}', values: 0x9 1x61}
    alert_rule_test:
      - {alertname: AtollRestoreUnfinished, eval_time: 69m, exp_alerts: []}
    promql_expr_test:
      - expr: ALERTS{alertname="AtollRestoreUnfinished"}
        eval_time: 70m
        exp_samples: [{labels: 'ALERTS{alertname="AtollRestoreUnfinished",alertstate="firing",severity="warning",job="atoll"}', value: 1}]

  - name: AtollEdgesAway
    interval: 1m
    input_series:
      - {series: 'atoll_edges{group="gpu",job="atoll",state="away"}', values: 10x9 11x16}
      - {series: 'atoll_edges{group="gpu",job="atoll",state="online"}', values: 90x9 89x16}
    alert_rule_test:
      - {alertname: AtollEdgesAway, eval_time: 24m, exp_alerts: []}
    promql_expr_test:
      - expr: ALERTS{alertname="AtollEdgesAway"}
        eval_time: 25m
        exp_samples: [{labels: 'ALERTS{alertname="AtollEdgesAway",alertstate="firing",severity="warning",group="gpu",job="atoll"}', value: 1}]

  - name: AtollWarmingFailing
    interval: 1m
    input_series:
      - {series: 'atoll_edges_warm_failed{group="gpu",job="atoll"}', values: 0x9 1x31}
    alert_rule_test:
      - {alertname: AtollWarmingFailing, eval_time: 39m, exp_alerts: []}
    promql_expr_test:
      - expr: ALERTS{alertname="AtollWarmingFailing"}
        eval_time: 40m
        exp_samples: [{labels: 'ALERTS{alertname="AtollWarmingFailing",alertstate="firing",severity="warning",group="gpu",job="atoll"}', value: 1}]

  - name: AtollEdgeTokenExpiring
    interval: 1m
    input_series:
      - {series: 'atoll_edges_token_expiry_timestamp_seconds{group="gpu",job="atoll"}', values: 605370x26}
      - {series: 'atoll_edges{group="gpu",job="atoll",state="online"}', values: 1x26}
      - {series: 'atoll_edges_token_expiry_timestamp_seconds{group="unused",job="atoll"}', values: 1x26}
    alert_rule_test:
      - {alertname: AtollEdgeTokenExpiring, eval_time: 24m, exp_alerts: []}
    promql_expr_test:
      - expr: ALERTS{alertname="AtollEdgeTokenExpiring"}
        eval_time: 25m
        exp_samples: [{labels: 'ALERTS{alertname="AtollEdgeTokenExpiring",alertstate="firing",severity="warning",group="gpu",job="atoll"}', value: 1}]

  - name: AtollEdgesCutOff
    interval: 1m
    input_series:
      - {series: 'atoll_edge_connected{job="atoll-edges",instance="h1"}', values: 1x5 0x15}
    alert_rule_test:
      - {alertname: AtollEdgesCutOff, eval_time: 19m, exp_alerts: []}
    promql_expr_test:
      - expr: ALERTS{alertname="AtollEdgesCutOff"}
        eval_time: 21m
        exp_samples: [{labels: 'ALERTS{alertname="AtollEdgesCutOff",alertstate="firing",severity="warning",job="atoll-edges"}', value: 1}]

  - name: AtollEdgeRequestsFailing
    interval: 1m
    input_series:
      - {series: 'atoll_edge_requests_total{job="atoll-edges",instance="h1",result="failed"}', values: 0+1x9 100+100x16}
      - {series: 'atoll_edge_requests_total{job="atoll-edges",instance="h1",result="served"}', values: 0+10x26}
    alert_rule_test:
      - {alertname: AtollEdgeRequestsFailing, eval_time: 24m, exp_alerts: []}
    promql_expr_test:
      - expr: ALERTS{alertname="AtollEdgeRequestsFailing"}
        eval_time: 25m
        exp_samples: [{labels: 'ALERTS{alertname="AtollEdgeRequestsFailing",alertstate="firing",severity="warning",job="atoll-edges"}', value: 1}]

  - name: AtollAddressUnheld
    interval: 1m
    input_series:
      - {series: 'atoll_address_holders{job="atoll",instance="n1",address="10.0.0.11"}', values: 1x9 0x2}
      - {series: 'atoll_address_holders{job="atoll",instance="cut-off",address="10.0.0.11"}', values: 0x12}
    alert_rule_test:
      - {alertname: AtollAddressUnheld, eval_time: 10m, exp_alerts: []}
    promql_expr_test:
      - expr: ALERTS{alertname="AtollAddressUnheld"}
        eval_time: 11m
        exp_samples: [{labels: 'ALERTS{alertname="AtollAddressUnheld",alertstate="firing",severity="critical",job="atoll",address="10.0.0.11"}', value: 1}]

  - name: AtollAddressContested
    interval: 1m
    input_series:
      - {series: 'atoll_address_holders{job="atoll",instance="n1",address="10.0.0.11"}', values: 1x9 2x2}
      - {series: 'atoll_address_holders{job="atoll",instance="cut-off",address="10.0.0.11"}', values: 0x12}
    alert_rule_test:
      - {alertname: AtollAddressContested, eval_time: 10m, exp_alerts: []}
    promql_expr_test:
      - expr: ALERTS{alertname="AtollAddressContested"}
        eval_time: 11m
        exp_samples: [{labels: 'ALERTS{alertname="AtollAddressContested",alertstate="firing",severity="warning",job="atoll",address="10.0.0.11"}', value: 1}]

  - name: AtollStandbyBehind
    interval: 1m
    input_series:
      - {series: 'atoll_ready{job="atoll",instance="n1"}', values: 1x21}
      - {series: 'atoll_standby_lag_seconds{job="atoll",instance="n1",standby="second"}', values: 300x9 301x11}
    alert_rule_test:
      - {alertname: AtollStandbyBehind, eval_time: 19m, exp_alerts: []}
    promql_expr_test:
      - expr: ALERTS{alertname="AtollStandbyBehind"}
        eval_time: 20m
        exp_samples: [{labels: 'ALERTS{alertname="AtollStandbyBehind",alertstate="firing",severity="warning",job="atoll",standby="second"}', value: 1}]

  - name: AtollStandbyFailing
    interval: 1m
    input_series:
      - {series: 'atoll_ready{job="atoll",instance="n1"}', values: 1x16}
      - {series: 'atoll_standby_state{job="atoll",instance="n1",standby="second",state="stopped"}', values: _x10 1x6}
    alert_rule_test:
      - {alertname: AtollStandbyFailing, eval_time: 14m, exp_alerts: []}
    promql_expr_test:
      - expr: ALERTS{alertname="AtollStandbyFailing"}
        eval_time: 15m
        exp_samples: [{labels: 'ALERTS{alertname="AtollStandbyFailing",alertstate="firing",severity="warning",job="atoll",standby="second"}', value: 1}]

  - name: AtollStandbyDiffered
    interval: 1m
    input_series:
      - {series: 'atoll_ready{job="atoll",instance="n1"}', values: 1x16}
      - {series: 'atoll_standby_differences{job="atoll",instance="n1",standby="second"}', values: 0x9 1x6}
    alert_rule_test:
      - {alertname: AtollStandbyDiffered, eval_time: 14m, exp_alerts: []}
    promql_expr_test:
      - expr: ALERTS{alertname="AtollStandbyDiffered"}
        eval_time: 15m
        exp_samples: [{labels: 'ALERTS{alertname="AtollStandbyDiffered",alertstate="firing",severity="warning",job="atoll",standby="second"}', value: 1}]

  - name: AtollSiteFenced
    interval: 1m
    input_series:
      - {series: 'atoll_ready{job="atoll",instance="n1"}', values: 1x12}
      - {series: 'atoll_standby_role{job="atoll",instance="n1",role="fenced"}', values: _x10 1x2}
    alert_rule_test:
      - {alertname: AtollSiteFenced, eval_time: 10m, exp_alerts: []}
    promql_expr_test:
      - expr: ALERTS{alertname="AtollSiteFenced"}
        eval_time: 11m
        exp_samples: [{labels: 'ALERTS{alertname="AtollSiteFenced",alertstate="firing",severity="critical",job="atoll"}', value: 1}]

  - name: AtollQuotaNearlyUsed
    interval: 1m
    input_series:
      - {series: 'atoll_ready{job="atoll",instance="n1"}', values: 1x41}
      - {series: 'atoll_quota_warnings{job="atoll",instance="n1"}', values: 0x9 1x31}
    alert_rule_test:
      - {alertname: AtollQuotaNearlyUsed, eval_time: 39m, exp_alerts: []}
    promql_expr_test:
      - expr: ALERTS{alertname="AtollQuotaNearlyUsed"}
        eval_time: 40m
        exp_samples: [{labels: 'ALERTS{alertname="AtollQuotaNearlyUsed",alertstate="firing",severity="info",job="atoll"}', value: 1}]

  - name: a healthy cluster hides no other, and other programs are none of ours
    interval: 1m
    input_series:
      - {series: 'up{namespace="a",job="atoll-nodes",instance="atoll-0"}', values: 1x11}
      - {series: 'up{namespace="b",job="atoll-nodes",instance="atoll-0"}', values: 0x11}
      - {series: 'up{namespace="a",job="atoll-haproxy",instance="balancer"}', values: 0x11}
    promql_expr_test:
      - expr: ALERTS
        eval_time: 11m
        exp_samples: [{labels: 'ALERTS{alertname="AtollDown",alertstate="firing",severity="critical",namespace="b",job="atoll-nodes"}', value: 1}]

  - name: AtollNoRoomToHeal
    interval: 1m
    input_series:
      - {series: 'atoll_ready{job="atoll",instance="n1"}', values: 1x40}
      - {series: 'atoll_usage_bytes{job="atoll",instance="n1",scope="**"}', values: 1000x40}
      - {series: 'atoll_heal_spare_bytes{job="atoll",instance="n1"}', values: 101x9 99x30}
    alert_rule_test:
      - {alertname: AtollNoRoomToHeal, eval_time: 39m, exp_alerts: []}
    promql_expr_test:
      - expr: ALERTS{alertname="AtollNoRoomToHeal"}
        eval_time: 40m
        exp_samples: [{labels: 'ALERTS{alertname="AtollNoRoomToHeal",alertstate="firing",severity="warning",job="atoll"}', value: 1}]

  - name: AtollClientsCannotConnect
    interval: 1m
    input_series:
      - {series: 'atoll_clients_served{job="atoll",instance="n1",name="n3"}', values: 1x9 0x2}
    alert_rule_test:
      - {alertname: AtollClientsCannotConnect, eval_time: 10m, exp_alerts: []}
    promql_expr_test:
      - expr: ALERTS{alertname="AtollClientsCannotConnect"}
        eval_time: 11m
        exp_samples: [{labels: 'ALERTS{alertname="AtollClientsCannotConnect",alertstate="firing",job="atoll",severity="critical",name="n3"}', value: 1}]

  - name: an address fails at its holder
    interval: 1m
    input_series:
      - {series: 'atoll_address_holders{job="atoll",instance="n1",address="10.0.0.11"}', values: 0x9 1x2}
      - {series: 'atoll_address_unserved{job="atoll",instance="n1",address="10.0.0.11"}', values: 1x12}
    alert_rule_test:
      - {alertname: AtollClientsCannotConnect, eval_time: 10m, exp_alerts: []}
    promql_expr_test:
      - expr: ALERTS{alertname="AtollClientsCannotConnect"}
        eval_time: 11m
        exp_samples: [{labels: 'ALERTS{alertname="AtollClientsCannotConnect",alertstate="firing",job="atoll",severity="critical",address="10.0.0.11"}', value: 1}]

  - name: AtollRedirectsFail
    interval: 1m
    input_series:
      - {series: 'atoll_clients_served{job="atoll",instance="n1",name="n3"}', values: 0x9 1x6}
      - {series: 'atoll_redirects_served{job="atoll",instance="n1",name="n3"}', values: 0x16}
    alert_rule_test:
      - {alertname: AtollRedirectsFail, eval_time: 14m, exp_alerts: []}
    promql_expr_test:
      - expr: ALERTS{alertname="AtollRedirectsFail"}
        eval_time: 15m
        exp_samples: [{labels: 'ALERTS{alertname="AtollRedirectsFail",alertstate="firing",job="atoll",severity="warning",name="n3"}', value: 1}]

  - name: a certificate of six days
    interval: 1m
    input_series:
      - {series: 'atoll_gateway_certificate_lifetime_seconds{job="atoll",instance="n1"}', values: 518400x26}
      - {series: 'atoll_gateway_certificate_expiry_timestamp_seconds{job="atoll",instance="n1"}', values: 172800x9 86000x16}
    alert_rule_test:
      - {alertname: AtollCertificateExpiring, eval_time: 24m, exp_alerts: []}
    promql_expr_test:
      - expr: ALERTS{alertname="AtollCertificateExpiring"}
        eval_time: 25m
        exp_samples: [{labels: 'ALERTS{alertname="AtollCertificateExpiring",alertstate="firing",job="atoll",severity="warning",instance="n1"}', value: 1}]
