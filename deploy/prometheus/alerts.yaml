# Alerts for atoll: docs/alerts.md. The labels namespace and job tell clusters apart.
# Every node reports the whole cluster, but to one that is cut off all seems lost. So only ready nodes are believed.
groups:
  - name: atoll
    rules:
      - alert: AtollDown
        expr: max by (namespace, job) (up{job=~"atoll|.*atoll.*-nodes"}) == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: No node of {{ $labels.job }} answers Prometheus.
          description: Start the nodes. If they run, check operations.listen and the network.
          runbook_url: https://github.com/atollregistry/atoll/blob/main/docs/alerts.md#atolldown

      - alert: AtollNotScraped
        expr: absent(up{job=~"atoll|.*atoll.*-nodes"})
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: Prometheus knows no node of atoll.
          description: Start the pods, or add a job named atoll.
          runbook_url: https://github.com/atollregistry/atoll/blob/main/docs/alerts.md#atollnotscraped

      - alert: AtollNoQuorum
        expr: max by (namespace, job) (atoll_ready) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: No node of {{ $labels.job }} can serve tags or pushes.
          description: Check that most voters run and reach each other.
          runbook_url: https://github.com/atollregistry/atoll/blob/main/docs/alerts.md#atollnoquorum

      - alert: AtollClientsCannotConnect
        expr: |-
          max by (namespace, job, name) (atoll_clients_served) == 0
          or min by (namespace, job, address) (atoll_address_unserved and atoll_address_holders > 0) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Clients can't connect to {{ $labels.name }}{{ $labels.address }}, although its node runs."
          description: "'atoll status' names the firewall or the certificate that keeps them out."
          runbook_url: https://github.com/atollregistry/atoll/blob/main/docs/alerts.md#atollclientscannotconnect

      - alert: AtollRedirectsFail
        expr: max by (namespace, job, name) (atoll_redirects_served unless atoll_clients_served == 0) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.name }} gets no redirects, since its registry.url does not work.
          description: "'atoll status' says why."
          runbook_url: https://github.com/atollregistry/atoll/blob/main/docs/alerts.md#atollredirectsfail

      - alert: AtollBlobsLost
        expr: |-
          max by (namespace, job) (
            (atoll_blobs{condition="lost"} - ignoring (condition) atoll_blobs_out_of_reach)
            and on (namespace, job, instance) atoll_ready == 1
          ) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} blobs can't be read."
          description: Start missing nodes with their data. If none is missing, 'atoll cluster refill' lists what to push again.
          runbook_url: https://github.com/atollregistry/atoll/blob/main/docs/alerts.md#atollblobslost

      - alert: AtollBlobsOutOfReach
        expr: max by (namespace, job) (atoll_blobs_out_of_reach and on (namespace, job, instance) atoll_ready == 1) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} blobs can't be read until their nodes are back."
          description: Start the missing nodes with their data. Don't wipe or remove them.
          runbook_url: https://github.com/atollregistry/atoll/blob/main/docs/alerts.md#atollblobsoutofreach

      # This is a record in the metadata, so nodes that are not ready are believed too.
      - alert: AtollLostWrites
        expr: max by (namespace, job, name) (atoll_node_lost_writes) == 1
        labels: {severity: critical}
        annotations:
          summary: Node {{ $labels.name }} has stopped with acknowledged writes that the cluster has lost.
          description: Keep its data folder as it is, and run 'atoll node rescue' on its machine.
          runbook_url: https://github.com/atollregistry/atoll/blob/main/docs/alerts.md#atolllostwrites

      - alert: AtollHalted
        expr: max by (namespace, job) (atoll_halted) == 1
        labels: {severity: critical}
        annotations:
          summary: Nodes have halted at a log entry that they can't apply.
          description: Keep all data folders, and run 'atoll status' on the machine of a node.
          runbook_url: https://github.com/atollregistry/atoll/blob/main/docs/alerts.md#atollhalted

      # 502 is the failure of an upstream or an issuer. The reports of idle edges would hide what clients get.
      - alert: AtollRequestsFailing
        expr: |-
          sum by (namespace, job) (rate(atoll_gateway_requests_total{operation!="edge",status=~"5..",status!="502"}[5m]))
            / sum by (namespace, job) (rate(atoll_gateway_requests_total{operation!="edge"}[5m])) > 0.05
          and sum by (namespace, job) (increase(atoll_gateway_requests_total{operation!="edge",status=~"5..",status!="502"}[5m])) > 3
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the requests fail."
          description: Run 'atoll status'. The nodes' logs have each error.
          runbook_url: https://github.com/atollregistry/atoll/blob/main/docs/alerts.md#atollrequestsfailing

      - alert: AtollAuditFailing
        expr: increase(atoll_gateway_audit_failures_total[10m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} can't write its audit log, and refuses pushes."
          description: Make room for audit.file, or repair its disk.
          runbook_url: https://github.com/atollregistry/atoll/blob/main/docs/alerts.md#atollauditfailing

      # The metric ends with the nodes that make backups.
      - alert: AtollBackupOverdue
        expr: |-
          min by (namespace, job) (atoll_backup_overdue) == 1
          or group by (namespace, job) (last_over_time(atoll_backup_overdue[7d]))
            unless on (namespace, job) last_over_time(atoll_backup_overdue[1d])
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: The last good backup of {{ $labels.job }} is too old.
          description: "'atoll status' says why. Check that a node with backup.to runs, and that the folder is mounted and has room."
          runbook_url: https://github.com/atollregistry/atoll/blob/main/docs/alerts.md#atollbackupoverdue

      - alert: AtollNodeDown
        expr: |-
          max by (namespace, job, name) (atoll_node_state{state=~"unreachable|down"} and on (namespace, job, instance) atoll_ready == 1) == 1
          unless on (namespace, job, name) atoll_node_maintenance == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.name }} does not answer other nodes.
          description: Start it again, replace it, or remove it.
          runbook_url: https://github.com/atollregistry/atoll/blob/main/docs/alerts.md#atollnodedown

      - alert: AtollNodeNotReady
        expr: atoll_ready == 0 and on (namespace, job) atoll_ready == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} runs, but can't serve tags or pushes."
          description: The node is cut off or can't join. Its log says why.
          runbook_url: https://github.com/atollregistry/atoll/blob/main/docs/alerts.md#atollnodenotready

      - alert: AtollScrapeFailing
        expr: |-
          up{job=~"atoll|.*atoll.*-nodes"} == 0 and on (namespace, job) up == 1
          unless on (namespace, job) atoll_only_maintenance == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer Prometheus."
          description: If the node runs, check its operations.listen and the network.
          runbook_url: https://github.com/atollregistry/atoll/blob/main/docs/alerts.md#atollscrapefailing

      - alert: AtollNodeProblem
        expr: atoll_own_problems > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} can't use a setting, a file, or a source of logins, or is out of space, inodes or file descriptors."
          description: "'atoll status' says which. Fix the problem before the node restarts."
          runbook_url: https://github.com/atollregistry/atoll/blob/main/docs/alerts.md#atollnodeproblem

      - alert: AtollBlobsDegraded
        expr: |-
          max by (namespace, job) (atoll_blobs{condition="degraded"} and on (namespace, job, instance) atoll_ready == 1) > 0
          unless on (namespace, job) atoll_only_maintenance == 1
        for: 60m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} blobs lack shards."
          description: "'atoll cluster repair' shows the progress, and what it waits for."
          runbook_url: https://github.com/atollregistry/atoll/blob/main/docs/alerts.md#atollblobsdegraded

      - alert: AtollFewerFailuresSurvived
        expr: |-
          max by (namespace, job) ((atoll_survives_nodes_expected - atoll_survives_nodes) and on (namespace, job, instance) atoll_ready == 1) > 0
          unless on (namespace, job) atoll_only_maintenance == 1
        for: 60m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} survives the loss of fewer nodes than it should."
          description: "'atoll status' says what it survives, and why. Bring missing nodes back, or add the space that old blobs lack for more parity."
          runbook_url: https://github.com/atollregistry/atoll/blob/main/docs/alerts.md#atollfewerfailuressurvived

      - alert: AtollTwoVoters
        expr: max by (namespace, job) (atoll_voters and on (namespace, job, instance) atoll_ready == 1) == 2
        for: 60m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} has only two voters, and survives the loss of neither."
          description: Add a third node or a witness.
          runbook_url: https://github.com/atollregistry/atoll/blob/main/docs/alerts.md#atolltwovoters

      - alert: AtollZoneLossNotSurvived
        expr: |-
          max by (namespace, job) ((atoll_survives_zone_expected - atoll_survives_zone) and on (namespace, job, instance) atoll_ready == 1) > 0
          unless on (namespace, job) atoll_only_maintenance == 1
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} would not survive the loss of a zone."
          description: "'atoll status' names the zone, and says why. If you accept that, run 'atoll cluster settings set redundancy node'."
          runbook_url: https://github.com/atollregistry/atoll/blob/main/docs/alerts.md#atollzonelossnotsurvived

      # A rollback or a slow disk may be why no node is ready, so these two believe all nodes.
      - alert: AtollNodeRolledBack
        expr: max by (namespace, job, name) (atoll_node_rolled_back) == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.name }} was rolled back, and has not caught up.
          description: The node does not count toward a quorum until it has caught up. 'atoll status' says what it waits for.
          runbook_url: https://github.com/atollregistry/atoll/blob/main/docs/alerts.md#atollnoderolledback

      - alert: AtollSlowSyncs
        expr: max by (namespace, job, name) (atoll_node_sync_seconds) >= 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: A sync on node {{ $labels.name }} takes {{ $value | humanizeDuration }}.
          description: Give its first data folder a faster or less busy disk.
          runbook_url: https://github.com/atollregistry/atoll/blob/main/docs/alerts.md#atollslowsyncs

      - alert: AtollNodeSetAside
        expr: max by (namespace, job, name, fault, direction) (atoll_network_set_aside) == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.name }} only half works: {{ $labels.fault }}, {{ $labels.direction }}."
          description: The other nodes avoid it. 'atoll status' says what to check.
          runbook_url: https://github.com/atollregistry/atoll/blob/main/docs/alerts.md#atollnodesetaside

      - alert: AtollDiskFailed
        expr: max by (namespace, job, name, folder) ((1 - atoll_disk_in_service) and on (namespace, job, instance) atoll_ready == 1) == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: Disk {{ $labels.folder }} of node {{ $labels.name }} is out of service.
          description: Mount it again or replace it. Keep it until the status is ok.
          runbook_url: https://github.com/atollregistry/atoll/blob/main/docs/alerts.md#atolldiskfailed

      - alert: AtollShardsDamaged
        expr: atoll_scrub_pass_damaged_shards + atoll_scrub_pass_missing_shards > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has found {{ $value }} damaged or missing shards."
          description: Check its disk. A clean 'atoll cluster scrub --now' ends this alert.
          runbook_url: https://github.com/atollregistry/atoll/blob/main/docs/alerts.md#atollshardsdamaged

      - alert: AtollScrubOverdue
        expr: atoll_scrub_overdue == 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has not read all its shards in time."
          description: Run 'atoll cluster scrub --now'.
          runbook_url: https://github.com/atollregistry/atoll/blob/main/docs/alerts.md#atollscruboverdue

      - alert: AtollImageWithdrawn
        expr: min by (namespace, job) (atoll_images_withdrawn_soon) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: An image that was served here may be hijacked, since its source has withdrawn it soon.
          description: Run 'atoll upstream withdrawn'.
          runbook_url: https://github.com/atollregistry/atoll/blob/main/docs/alerts.md#atollimagewithdrawn

      - alert: AtollReporterSilent
        expr: min by (namespace, job) (atoll_reporters_silent) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: A cluster or host has stopped reporting the images that it runs.
          description: Run 'atoll running reporter list'.
          runbook_url: https://github.com/atollregistry/atoll/blob/main/docs/alerts.md#atollreportersilent

      - alert: AtollSpaceLow
        expr: max by (namespace, job, name) ((1 - atoll_node_free_bytes / atoll_node_capacity_bytes) and on (namespace, job, instance) atoll_ready == 1) > 0.8
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.name }} is {{ $value | humanizePercentage }} full.
          description: Add a node or disk space. 'atoll repository usage' shows which repositories use the space.
          runbook_url: https://github.com/atollregistry/atoll/blob/main/docs/alerts.md#atollspacelow

      - alert: AtollNoRoomToHeal
        expr: |-
          max by (namespace, job) (
            (atoll_heal_spare_bytes <= ignoring (scope) 0.1 * atoll_usage_bytes{scope="**"}) and on (namespace, job, instance) atoll_ready == 1
          )
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} lacks the room to heal after losing its largest node, or will once it has grown by a tenth."
          description: Add a node or disk space. 'atoll status' says how much is left or missing.
          runbook_url: https://github.com/atollregistry/atoll/blob/main/docs/alerts.md#atollnoroomtoheal

      - alert: AtollNodeFull
        expr: max by (namespace, job, name) (atoll_node_full and on (namespace, job, instance) atoll_ready == 1) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.name }} takes no new shards.
          description: Add a node or disk space, or delete images forever.
          runbook_url: https://github.com/atollregistry/atoll/blob/main/docs/alerts.md#atollnodefull

      - alert: AtollStateLacksRoom
        # A new node needs room for the largest state, while its own is empty.
        expr: >-
          atoll_state_free_bytes - atoll_state_needed_bytes + atoll_state_bytes
          < on (namespace, job) group_left max by (namespace, job) (atoll_state_bytes)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} may have no room to compact or receive the state."
          description: Free space in its first data folder, and raise reserve-bytes if it is set.
          runbook_url: https://github.com/atollregistry/atoll/blob/main/docs/alerts.md#atollstatelacksroom

      # Limits on a single client are that client's problem.
      - alert: AtollClientsRefused
        expr: |-
          sum without (limit) (rate(atoll_gateway_limit_refused_total{limit!~"failed_logins|requests|client_requests"}[5m]))
            + rate(atoll_gateway_connections_refused_total[5m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has reached a limit on connections or requests."
          description: Add nodes, or raise the limit that the dashboard names.
          runbook_url: https://github.com/atollregistry/atoll/blob/main/docs/alerts.md#atollclientsrefused

      # These two fire in the last sixth of a lifetime.
      - alert: AtollCertificateExpiring
        expr: |-
          atoll_gateway_certificate_expiry_timestamp_seconds - time()
          < clamp_max(atoll_gateway_certificate_lifetime_seconds / 6, 30 * 86400)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has no TLS certificate for clients, or it expires soon."
          description: Replace the files of registry.tls. With ACME, 'atoll status' says what fails.
          runbook_url: https://github.com/atollregistry/atoll/blob/main/docs/alerts.md#atollcertificateexpiring

      - alert: AtollNodeCertificateExpiring
        expr: |-
          max by (namespace, job, name) (atoll_cluster_certificate_expiry_timestamp_seconds) - time()
          < min by (namespace, job, name) (clamp_max(atoll_cluster_certificate_lifetime_seconds / 6, 30 * 86400))
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The certificate of node {{ $labels.name }} for the cluster port expires soon.
          description: Replace cluster.cert if it is a file. Otherwise see the node's log and 'atoll cluster ca status'.
          runbook_url: https://github.com/atollregistry/atoll/blob/main/docs/alerts.md#atollnodecertificateexpiring

      - alert: AtollRobotSecretExpiring
        expr: max by (namespace, job) (atoll_secrets_expiring{kind="robot"} and on (namespace, job, instance) atoll_ready == 1) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The secrets of {{ $value }} robots expire within 14 days, or have expired."
          description: "'atoll status' names them. Run 'atoll robot rotate' for each, and give the new secret to its pipeline."
          runbook_url: https://github.com/atollregistry/atoll/blob/main/docs/alerts.md#atollrobotsecretexpiring

      - alert: AtollWebhookBehind
        expr: max by (namespace, job, webhook) (atoll_webhook_oldest_age_seconds and on (namespace, job, instance) atoll_ready == 1) > 15 * 60
        labels: {severity: warning}
        annotations:
          summary: Events have waited for webhook {{ $labels.webhook }} for {{ $value | humanizeDuration }}.
          description: "'atoll webhook show' says why. Fix the endpoint, or resume the webhook."
          runbook_url: https://github.com/atollregistry/atoll/blob/main/docs/alerts.md#atollwebhookbehind

      - alert: AtollWebhookRefused
        expr: max by (namespace, job, webhook) (atoll_webhook_set_aside_events and on (namespace, job, instance) atoll_ready == 1) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The endpoint of webhook {{ $labels.webhook }} has refused {{ $value }} events.
          description: Fix the endpoint, then run 'atoll webhook retry'.
          runbook_url: https://github.com/atollregistry/atoll/blob/main/docs/alerts.md#atollwebhookrefused

      - alert: AtollMirrorFailing
        expr: max by (namespace, job, mirror) ((atoll_mirror_failed_runs and atoll_mirror_paused == 0) and on (namespace, job, instance) atoll_ready == 1) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The last {{ $value }} runs of mirror {{ $labels.mirror }} have failed.
          description: "'atoll mirror show' says why."
          runbook_url: https://github.com/atollregistry/atoll/blob/main/docs/alerts.md#atollmirrorfailing

      - alert: AtollMirrorHeld
        expr: max by (namespace, job, mirror) ((atoll_mirror_held and atoll_mirror_paused == 0) and on (namespace, job, instance) atoll_ready == 1) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Mirror {{ $labels.mirror }} waits for a confirmation.
          description: "'atoll mirror show' says what needs confirming. Check the mirror's source before you confirm."
          runbook_url: https://github.com/atollregistry/atoll/blob/main/docs/alerts.md#atollmirrorheld

      - alert: AtollAdvisoriesOld
        expr: max by (namespace, job) (atoll_advisories_old and on (namespace, job, instance) atoll_ready == 1) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The feed of advisories or one of its ecosystems is outdated, so new vulnerabilities go unnoticed.
          description: "'atoll security advisories status' names what is outdated, and shows the schedule."
          runbook_url: https://github.com/atollregistry/atoll/blob/main/docs/alerts.md#atolladvisoriesold

      - alert: AtollAdvisoriesFailing
        expr: max by (namespace, job) (atoll_advisories_failed_refreshes and on (namespace, job, instance) atoll_ready == 1) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: The last {{ $value }} refreshes of the advisories have failed.
          description: "'atoll security advisories status' says why."
          runbook_url: https://github.com/atollregistry/atoll/blob/main/docs/alerts.md#atolladvisoriesfailing

      # It waits longer than it looks back, so that one failure in a quiet hour is not enough.
      - alert: AtollUpstreamFailing
        expr: |-
          sum by (namespace, job, upstream) (rate(atoll_upstream_requests_total{result=~"failed|limited"}[10m]))
            / sum by (namespace, job, upstream) (rate(atoll_upstream_requests_total[10m])) > 0.25
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the requests to upstream {{ $labels.upstream }} fail."
          description: "'atoll upstream list' says why. What is cached can still be pulled."
          runbook_url: https://github.com/atollregistry/atoll/blob/main/docs/alerts.md#atollupstreamfailing

      - alert: AtollBackupFailing
        expr: atoll_backup_failing == 1
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: The last backup of {{ $labels.instance }} has failed.
          description: "'atoll status' says why."
          runbook_url: https://github.com/atollregistry/atoll/blob/main/docs/alerts.md#atollbackupfailing

      - alert: AtollRestoreUnfinished
        expr: max by (namespace, job) (atoll_restore_unfinished and on (namespace, job, instance) atoll_ready == 1) == 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: The restore of a backup into {{ $labels.job }} is unfinished.
          description: "Unless it is still running, continue it with 'atoll cluster restore --resume', or end it with 'atoll cluster restore abandon'."
          runbook_url: https://github.com/atollregistry/atoll/blob/main/docs/alerts.md#atollrestoreunfinished

      - alert: AtollEdgesAway
        expr: |
          max by (namespace, job, group) (atoll_edges{state="away"})
            > max by (namespace, job, group) (atoll_edges{state="online"}) / 9
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} edges of group {{ $labels.group }} have ceased to report."
          description: "'atoll edge list' names them. Their hosts pull from the cluster meanwhile."
          runbook_url: https://github.com/atollregistry/atoll/blob/main/docs/alerts.md#atolledgesaway

      - alert: AtollWarmingFailing
        expr: max by (namespace, job, group) (atoll_edges_warm_failed) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} edges of group {{ $labels.group }} can't get an image that they should keep warm."
          description: "'atoll edge list' says why."
          runbook_url: https://github.com/atollregistry/atoll/blob/main/docs/alerts.md#atollwarmingfailing

      - alert: AtollEdgeTokenExpiring
        expr: |
          max by (namespace, job, group) (atoll_edges_token_expiry_timestamp_seconds) - time() < 7 * 86400
            and on (namespace, job, group) atoll_edges{state="online"} > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The last token of group {{ $labels.group }} has less than 7 days left.
          description: "Running edges go on, but new hosts will get none. Make a token with 'atoll edge token'."
          runbook_url: https://github.com/atollregistry/atoll/blob/main/docs/alerts.md#atolledgetokenexpiring

      - alert: AtollEdgesCutOff
        expr: count by (namespace, job) (max_over_time(atoll_edge_connected[5m]) == 0)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} edges run, but don't reach their cluster."
          description: The query atoll_edge_connected == 0 names them, and their logs say why.
          runbook_url: https://github.com/atollregistry/atoll/blob/main/docs/alerts.md#atolledgescutoff

      - alert: AtollEdgeRequestsFailing
        expr: |
          count by (namespace, job) (
            sum without (result) (rate(atoll_edge_requests_total{result="failed"}[10m]))
              / sum without (result) (rate(atoll_edge_requests_total[10m])) > 0.25)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} edges fail more than a quarter of their requests."
          description: Their logs say why. Their hosts pull from the cluster meanwhile.
          runbook_url: https://github.com/atollregistry/atoll/blob/main/docs/alerts.md#atolledgerequestsfailing

      - alert: AtollAddressUnheld
        expr: max by (namespace, job, address) (atoll_address_holders) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Floating address {{ $labels.address }} has no holder.
          description: "'atoll cluster address list' says why no node takes it."
          runbook_url: https://github.com/atollregistry/atoll/blob/main/docs/alerts.md#atolladdressunheld

      - alert: AtollAddressContested
        expr: max by (namespace, job, address) (atoll_address_holders) > 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: Floating address {{ $labels.address }} has several holders.
          description: "'atoll cluster address list' names them. Take it off the machine that is not a node."
          runbook_url: https://github.com/atollregistry/atoll/blob/main/docs/alerts.md#atolladdresscontested

      - alert: AtollStandbyBehind
        expr: max by (namespace, job, standby) (atoll_standby_lag_seconds and on (namespace, job, instance) atoll_ready == 1) > 300
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Standby {{ $labels.standby }} is {{ $value | humanizeDuration }} behind.
          description: A failover would lose the writes of that time. Check the link and its limit.
          runbook_url: https://github.com/atollregistry/atoll/blob/main/docs/alerts.md#atollstandbybehind

      - alert: AtollStandbyFailing
        expr: max by (namespace, job, standby) (atoll_standby_state{state=~"failing|stopped|away"} and on (namespace, job, instance) atoll_ready == 1) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Standby {{ $labels.standby }} does not follow its primary.
          description: "'atoll standby status' at the standby says why."
          runbook_url: https://github.com/atollregistry/atoll/blob/main/docs/alerts.md#atollstandbyfailing

      - alert: AtollStandbyDiffered
        expr: max by (namespace, job, standby) (atoll_standby_differences and on (namespace, job, instance) atoll_ready == 1) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A comparison has mended {{ $value }} records at standby {{ $labels.standby }}.
          description: The log of the standby's leader names them.
          runbook_url: https://github.com/atollregistry/atoll/blob/main/docs/alerts.md#atollstandbydiffered

      - alert: AtollSiteFenced
        expr: max by (namespace, job) (atoll_standby_role{role="fenced"} and on (namespace, job, instance) atoll_ready == 1) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Another site was promoted, and this one does not follow it.
          description: It serves old tags under old rules. Run 'atoll standby rescue' and 'atoll standby follow' here.
          runbook_url: https://github.com/atollregistry/atoll/blob/main/docs/alerts.md#atollsitefenced

      - alert: AtollQuotaNearlyUsed
        expr: max by (namespace, job) (atoll_quota_warnings and on (namespace, job, instance) atoll_ready == 1) > 0
        for: 30m
        labels: {severity: info}
        annotations:
          summary: "{{ $value }} quotas are nearly used up."
          description: "'atoll status' names them. Delete images, or raise the quota."
          runbook_url: https://github.com/atollregistry/atoll/blob/main/docs/alerts.md#atollquotanearlyused
