# The alert rules. Phase 24 replaces these placeholders:
#   @{for}       watch_alert_for: how long something has to be wrong
#   @{for_s}     the same, as a number of seconds
#   @{endpoint_for} the same, but at least 30 s
#   @{recent}    two and a half scrape intervals
#   @{warm_up}   the time that a new Prometheus may need to scrape every target
#   @{members}   members that are wanted
#   @{names}     a regular expression that matches the configured members' names
#   @{managers}  managers, and so Consul servers, that are wanted
#   @{database}  mariadb_cluster_name: the same nodes may carry another one
#   @{days}      days that a certificate has to have left: a run renews one before that, so something keeps runs from happening
#   @{page_days} the same, for a page
#   @{verified}  hours between test restores: 26, or 8 days with scheduled backups
#   @{verify}    the options of `swarmbook backup` for a test restore
#   @{scheduled} twice backup_hours
#   @{retained}  backup_days plus 30
# Severity "page" is urgent, and "ticket" can wait until morning. The annotations give the problem and the next command.
groups:
  - name: wanted
    rules:
      - record: swarmbook:members_wanted
        expr: vector(@{members})
      - record: swarmbook:managers_wanted
        expr: vector(@{managers})
      # A new Prometheus evaluates its rules before it has found its targets, and may start before the exporters.
      # Rules that treat a missing sample as a failure therefore require this series.
      - record: swarmbook:warmed_up
        expr: swarmbook:members_wanted offset @{warm_up}

  - name: galera
    rules:
      # The database serves with a member missing, but may not survive another failure. Uses the largest cluster size that
      # any server reports, or 0 if no server responds.
      - alert: GaleraSizeBelowWanted
        expr: >-
          (max(mysql_global_status_wsrep_cluster_size) or (vector(0) and on() swarmbook:warmed_up))
          < on() swarmbook:members_wanted
        for: "@{for}"
        labels: {severity: page}
        annotations:
          what: "The Galera cluster has {{ $value }} of @{members} members."
          next: "swarmbook status PARAMS; then: swarmbook run PARAMS --from 07"

      # The other members measure the outage, so this alert is not delayed if Prometheus failed together with the member.
      - alert: GaleraMemberDown
        expr: >-
          label_replace(min by (peer) (last_over_time(swarmbook_member_peer_down_seconds{peer=~"@{names}"}[@{recent}])),
          "node", "$1", "peer", "@{database}-(.+)") > @{for_s}
        labels: {severity: page}
        annotations:
          what: "{{ $labels.peer }} has not served for {{ $value }} seconds."
          next: "swarmbook status PARAMS"

      # GaleraMemberDown ignores donors. A backup or state transfer may take long, but a forgotten lock or wsrep_desync never ends.
      - alert: GaleraMemberDesynced
        expr: swarmbook_member_synced == 0 and swarmbook_member_primary == 1
        for: 1h
        labels: {severity: ticket}
        annotations:
          what: "{{ $labels.member }} has not been Synced for an hour, and gets no new clients."
          next: "swarmbook status PARAMS; then: swarmbook logs PARAMS {{ $labels.node }}"

      # The member is at least 10 s behind, or has suspended its flow control.
      - alert: GaleraMemberLagging
        expr: swarmbook_member_lagging == 1
        for: "@{for}"
        labels: {severity: ticket}
        annotations:
          what: "{{ $labels.member }} cannot keep up with the writes, and gets no new clients."
          next: "swarmbook status PARAMS; then: swarmbook logs PARAMS {{ $labels.node }}"

      # A member without quorum answers no query. If no member is Primary, no one can write: see the full outage in the docs.
      - alert: GaleraNotPrimary
        expr: swarmbook_member_primary == 0
        for: "@{for}"
        labels: {severity: page}
        annotations:
          what: "{{ $labels.member }} is not in a primary component and rejects queries."
          next: "swarmbook status PARAMS; then: swarmbook logs PARAMS {{ $labels.node }}"

      # After a full outage, members start only when that cannot lose a commit. The metric's label `member` names the awaited member;
      # Prometheus renames it to `exported_member` if the target has a label of the same name.
      - alert: GaleraWaitingForMember
        expr: >-
          count by (awaited) (label_replace(label_replace(swarmbook_member_waiting_for == 1,
          "awaited", "$1", "member", "(.+)"), "awaited", "$1", "exported_member", "(.+)"))
          unless on () swarmbook_member_primary == 1
        for: "@{for}"
        labels: {severity: page}
        annotations:
          what: >-
            The database is down after a full outage. Its members are waiting for
            {{ if eq $labels.awaited "operator" }}an operator's decision{{ else }}{{ $labels.awaited }}{{ end }}.
          next: >-
            {{ if ne $labels.awaited "operator" }}start the node of {{ $labels.awaited }}; if it cannot return: {{ end }}swarmbook recover PARAMS

      # The agents end most stalls within 15 s. The label `cause` may change during a stall, which would reset a `for` clause.
      - alert: GaleraCommitsStalled
        expr: swarmbook_member_stalled_seconds > 15
        labels: {severity: page}
        annotations:
          what: "{{ $labels.member }} holds up commits: {{ $labels.cause }}."
          next: "swarmbook explain commits-stalled"

      # The statement took effect on the other members, possibly with privileges that its client does not have.
      - alert: GaleraMemberEvicted
        expr: swarmbook_member_evicted > 0
        for: "@{for}"
        labels: {severity: ticket}
        annotations:
          what: "A schema change failed only on {{ $labels.member }}, and evicted it."
          next: "swarmbook explain member-evicted"

      # The agents report only confirmed differences, so these two rules need no `for` clause.
      - alert: GaleraDefinitionsDiffer
        expr: swarmbook_member_definition_differs > 0
        labels: {severity: page}
        annotations:
          what: "The definition of {{ $labels.object }} on {{ $labels.node }} differs from the other members'."
          next: "swarmbook explain members-differ"

      - alert: GaleraRowsUncompared
        expr: swarmbook_member_rows_uncompared > 0
        labels: {severity: page}
        annotations:
          what: "A schema change may have given the members different rows in {{ $labels.object }}."
          next: "swarmbook verify PARAMS --deep"

      # Such a directory may hold the only copy of acknowledged commits.
      - alert: GaleraDivergedData
        expr: swarmbook_member_diverged_datadirs > 0
        for: "@{for}"
        labels: {severity: page}
        annotations:
          what: "The member on {{ $labels.node }} has set aside data with transactions that the cluster lacks."
          next: "swarmbook set-aside PARAMS; for help: swarmbook explain diverged-data"

      - alert: BinlogsPurged
        expr: swarmbook_member_logs_purged == 1
        labels: {severity: page}
        annotations:
          what: "The member on {{ $labels.node }} has purged binary logs to free its disk, so the archive may have a gap."
          next: "swarmbook backup PARAMS; for help: swarmbook explain binlogs-purged"

      # A slow member pauses all others. Applications notice pauses that exceed 20% of the last 30 seconds.
      - alert: GaleraFlowControl
        expr: rate(mysql_global_status_wsrep_flow_control_paused_ns[30s]) / 1e9 > 0.2
        for: "@{for}"
        labels: {severity: ticket}
        annotations:
          what: "{{ $labels.member }} is paused by flow control {{ $value | humanizePercentage }} of the time, because a member cannot keep up with the writes."
          next: "swarmbook status PARAMS; then: swarmbook logs PARAMS"

      # A busy server drops below its limit whenever a client disconnects, so one sample at the limit counts for a minute.
      - alert: GaleraConnectionsExhausted
        expr: max_over_time(swarmbook_member_connections_exhausted[1m]) == 1
        for: "@{for}"
        labels: {severity: page}
        annotations:
          what: "{{ $labels.member }} has reached max_connections and refuses new clients."
          next: "swarmbook explain too-many-connections"

      # Writer election is enabled (notebook 20), but no member reports the writer role. Clients wait, and then fail.
      # A standby is expected to have no writer.
      - alert: WriterMissing
        expr: >-
          sum(swarmbook_member_writer) == 0 and on() max(max_over_time(swarmbook_member_term[15m])) > 0
          unless on() max(swarmbook_member_follows) > 0
        for: "@{for}"
        labels: {severity: page}
        annotations:
          what: "No member accepts writes."
          next: "swarmbook explain no-writer"

      # The mysqld exporter logs in through each role, as an application does. HAProxy holds a client while it has no
      # member, so a failed login may also appear as a scrape that timed out. A standby is expected to have no writer.
      # If the exporter cannot log in to any member directly, the endpoint is not the cause, and TargetDown pages.
      - alert: EndpointDown
        expr: >-
          max by (role, instance) (up{job="endpoint"})
          unless on(role) swarmbook_endpoint_up == 1
          unless on(role) (up{job="endpoint",role="writer"} and on() swarmbook_member_follows > 0)
          and on() mysql_up == 1
        for: "@{endpoint_for}"
        labels: {severity: page}
        annotations:
          what: "Logins through the endpoint {{ $labels.instance }} fail."
          next: "swarmbook status PARAMS; then: swarmbook run PARAMS --only 20"

      # The agents never report two writers (decision 0035), so this rule checks the servers. Two writable servers mean that
      # someone has turned off read_only, or that an agent hangs. Only recent samples count: after a restart, Prometheus
      # would otherwise report a failed writer's last sample for five minutes.
      - alert: WriterDoubled
        expr: count(last_over_time(mysql_global_variables_read_only[@{recent}]) == 0) > 1 and on() max(swarmbook_member_term) > 0
        for: "@{for}"
        labels: {severity: page}
        annotations:
          what: "{{ $value }} members accept writes, but only one should."
          next: "swarmbook status PARAMS; then: swarmbook switch-writer PARAMS NODE"

  - name: standby
    rules:
      # No member replicates from the source cluster, or the source is unreachable. Its new commits do not reach the standby.
      - alert: StandbyStopped
        expr: >-
          max(swarmbook_member_follows) > 0 unless on() max(swarmbook_member_replica_runs) > 0
          unless on() max(swarmbook_member_standby_fenced) > 0
        for: "@{for}"
        labels: {severity: page}
        annotations:
          what: "The standby is not replicating from its source."
          next: "swarmbook explain standby-cannot-read"

      # A switchover was interrupted, or the former source has not become a standby yet. Only the other cluster can tell which.
      - alert: StandbyFenced
        expr: max(swarmbook_member_standby_fenced) > 0
        for: "@{for}"
        labels: {severity: page}
        annotations:
          what: "The standby command has left this cluster read-only, without replication. If a switchover was interrupted, neither cluster accepts writes."
          next: "swarmbook status PARAMS; to finish an interrupted switchover: swarmbook standby STANDBY_PARAMS --take-over switch"

      # The replica is too slow, or is applying a schema change. A takeover would have to wait for the backlog, or lose it.
      - alert: StandbyBehind
        expr: max(swarmbook_member_replica_behind_seconds) > 60
        for: "@{for}"
        labels: {severity: ticket}
        annotations:
          what: "The standby is {{ $value }} s behind its source."
          next: "swarmbook explain standby-lags"

  - name: nodes
    rules:
      # A full disk stops the engine, Raft and the database. Fires at 10% free, or if the last hour's growth would fill the disk
      # within four hours. With a shorter history, a brief import would cause a false alarm.
      # A test restore would distort the prediction, and stops by itself at 15% free.
      - alert: DiskFilling
        expr: >-
          (node_filesystem_avail_bytes{fstype!~"tmpfs|ramfs|overlay|squashfs|nsfs"} / node_filesystem_size_bytes < 0.1)
          or (predict_linear(node_filesystem_avail_bytes{fstype!~"tmpfs|ramfs|overlay|squashfs|nsfs"}[1h], 4 * 3600) < 0
          and node_filesystem_avail_bytes / node_filesystem_size_bytes < 0.4 and node_filesystem_avail_bytes offset 50m
          unless on (node) time() - swarmbook_backup_last_restoring_seconds < 3600)
        for: "@{for}"
        labels: {severity: page}
        annotations:
          what: "The disk of {{ $labels.node }} at {{ $labels.mountpoint }} is filling up."
          next: "swarmbook ssh {{ $labels.node }} df -h"

      # Each node's offset from Prometheus's clock is compared with the median. The minimum removes the delay of slow scrapes.
      - alert: ClockSkew
        expr: >-
          abs(min_over_time((node_time_seconds - timestamp(node_time_seconds))[2m:10s])
          - scalar(quantile(0.5, min_over_time((node_time_seconds - timestamp(node_time_seconds))[2m:10s])))) > 2
        for: "@{for}"
        labels: {severity: ticket}
        annotations:
          what: "The clock of {{ $labels.node }} differs from the others, so this period cannot be restored by time."
          next: "swarmbook ssh {{ $labels.node }} timedatectl"

      # Runs renew certificates early, so this alert means that no run has completed for weeks. It is not urgent yet.
      - alert: CertificateDays
        expr: (swarmbook_certificate_end_seconds - time()) / 86400 < @{days}
        for: "@{for}"
        labels: {severity: ticket}
        annotations:
          what: "The {{ $labels.purpose }} certificate of {{ $labels.node }} expires in {{ printf \"%.1f\" $value }} days."
          next: "swarmbook run PARAMS"

      # A certificate cannot outlive its CA, so a run does not renew one that expires together with the CA.
      - alert: CertificateExpiring
        expr: (min by (purpose) (swarmbook_certificate_end_seconds) - time()) / 86400 < @{page_days}
        for: "@{for}"
        labels: {severity: page}
        annotations:
          what: "The first {{ $labels.purpose }} certificate expires in {{ printf \"%.0f\" $value }} days."
          next: "swarmbook run PARAMS; if the CA expires too: swarmbook rotate PARAMS {{ $labels.purpose }}"

      # The other rules cannot detect problems on a target that is not scraped.
      - alert: TargetDown
        expr: (up{job!~"alertmanager|endpoint"} == 0 or mysql_up == 0) and on() swarmbook:warmed_up
        for: "@{for}"
        labels: {severity: page}
        annotations:
          what: "{{ $labels.job }} on {{ $labels.node }} does not respond."
          next: "swarmbook status PARAMS"

  - name: monitoring
    rules:
      # A notification has failed, or has been pending for two minutes. A mail server that hangs never causes a failure.
      - record: swarmbook:alert_delivery_failing
        expr: >-
          sum by (integration) (increase(alertmanager_notifications_failed_total{receiver_name="team"}[3m])) > 0
          or min_over_time((sum by (integration) (alertmanager_notifications_total{receiver_name="team"}
          - alertmanager_notification_requests_total + alertmanager_notification_requests_failed_total)
          - sum by (integration) (alertmanager_notifications_failed_total{receiver_name="team"}))[2m:]) > 0

      # This alert is also sent to the failing receiver, so it lasts until that receiver works again.
      - alert: AlertDeliveryFailing
        expr: swarmbook:alert_delivery_failing or (absent(up{job="alertmanager"} == 1) and on() swarmbook:warmed_up)
        for: "@{for}"
        labels: {severity: page}
        annotations:
          what: "Alerts are not being delivered{{ with $labels.integration }} by {{ . }}{{ end }}."
          next: "swarmbook alerts PARAMS --test"

      # Notifies nobody. It inhibits the alerts that silences.py lists for its scope.
      # Only the newest copy counts, because a node that was down may return with a silence that has since been ended.
      - alert: Silence
        expr: >-
          label_replace(max by (scope, restarting) (swarmbook_silence_end_seconds unless swarmbook_silence_start_seconds
          < on (scope, restarting) group_left max by (scope, restarting) (swarmbook_silence_start_seconds)),
          "node", "$1", "restarting", "(.*)") > time()
        labels: {severity: silence}
        annotations:
          what: "A {{ $labels.scope }} silence lasts until {{ $value | humanizeTimestamp }}."

      # Until a backup exists, the schedulers report the current time as that of the oldest backup. The first backup of a
      # large database may take hours. It no longer counts as running after a failure, or after a day.
      - record: swarmbook:first_backup_running
        expr: >-
          time() - min(swarmbook_backup_oldest_seconds{database="@{database}"}) < 600
          and sum(swarmbook_backup_failures{database="@{database}",task="backup"}) == 0
          unless on() swarmbook_backup_oldest_seconds{database="@{database}"} offset 1d

      # config.py lists the metrics. While a target is down, TargetDown reports that instead.
      - alert: MetricMissing
        expr: >-
          swarmbook:nodes_without_metric > 0
          unless on() (up{job!="endpoint"} == 0 or mysql_up == 0)
          unless (swarmbook:nodes_without_metric{metric=~"swarmbook_(backup_last_scheduled|archive_last)_seconds.*"}
          and on() swarmbook:first_backup_running)
        for: 10m
        labels: {severity: page}
        annotations:
          what: "A node does not report {{ $labels.metric }}, so the alerts that use it cannot fire."
          next: "swarmbook run PARAMS"

  - name: raft
    rules:
      # Each manager runs a Consul server, so an unresponsive server suggests that the swarm has lost that manager. The engine's
      # own metrics are disabled, because they would need another open port.
      - alert: SwarmManagersLost
        expr: (count(up{job="consul"} == 1) or vector(0)) < on() swarmbook:managers_wanted and on() swarmbook:warmed_up
        for: "@{for}"
        labels: {severity: page}
        annotations:
          what: "{{ $value }} of @{managers} managers respond."
          next: "swarmbook status PARAMS; if a machine is permanently lost: swarmbook replace PARAMS NODE"

      # Too many servers are down. Without a leader, Consul rejects registrations and serves only stale reads.
      - alert: RaftNoLeader
        expr: max(swarmbook_consul_leader) == 0
        for: "@{for}"
        labels: {severity: page}
        annotations:
          what: "No node reports a Consul leader."
          next: "swarmbook status PARAMS; start the machines that are down: swarmbook run PARAMS --only 01"

  - name: backup
    rules:
      # `swarmbook backup --verify` (or your own job) writes this metric when a backup was restored and read, into a file
      # /etc/swarmbook/metrics/NAME.prom of a node; from then on it has to be younger than @{verified} hours, and must not vanish.
      # The first test restore is due 26 hours after the first backup. Only the schedulers report the oldest backup, so
      # Prometheus's own history dates the first manual backup.
      - alert: BackupAge
        expr: >-
          (time() - max(swarmbook_backup_last_verified_seconds{database=~"@{database}|"}) > @{verified} * 3600)
          or (max(present_over_time(swarmbook_backup_last_verified_seconds{database=~"@{database}|"}[7d]))
          unless on() max(swarmbook_backup_last_verified_seconds{database=~"@{database}|"}))
          or (time() - min(swarmbook_backup_oldest_seconds{database="@{database}"}
          or swarmbook_backup_last_taken_seconds{database="@{database}"} offset 26h
          or swarmbook_backup_last_taken_seconds{database="@{database}"}) >= 26 * 3600
          unless on() max(swarmbook_backup_last_verified_seconds{database=~"@{database}|"}))
        for: "@{for}"
        labels: {severity: ticket}
        annotations:
          what: "The last verified backup is too old, or no verified backup is recorded."
          next: "swarmbook backup PARAMS @{verify}"

      # The schedulers take turns, so their failures add up. ScheduledBackupAge pages if they continue.
      - alert: BackupFailing
        expr: >-
          max by (task, node) (swarmbook_backup_failures{database="@{database}"}) > 0
          and on (task) sum by (task) (swarmbook_backup_failures{database="@{database}"}) >= 3
        for: "@{for}"
        labels: {severity: page}
        annotations:
          what: 'The scheduled task "{{ $labels.task }}" keeps failing.'
          next: "swarmbook ssh {{ $labels.node }} 'docker logs --tail 20 $(docker ps -qf name=@{database}_backup_)'"

      # One failure may be an outage of the repository. A manual test restore clears this alert and the next one.
      - alert: TestRestoreFailed
        expr: >-
          sum(swarmbook_backup_failures{database="@{database}",task="restore"}) >= 2
          unless time() - max(swarmbook_backup_last_verified_seconds{database="@{database}"}) < 7 * 86400
        for: "@{for}"
        labels: {severity: page}
        annotations:
          what: "The scheduled test restore of the latest backup has failed. The schedulers' logs give the reason."
          next: "swarmbook backup PARAMS --maintain --verify"

      # The repository holds this result, so a restart of the schedulers does not clear the alert.
      - alert: RestoreUnproven
        expr: >-
          max(swarmbook_backup_last_failed_test_seconds{database="@{database}"})
          > (max(swarmbook_backup_last_verified_seconds{database="@{database}"}) or vector(0))
        for: "@{for}"
        labels: {severity: page}
        annotations:
          what: "The last test restore did not reproduce the database from its backup and archive."
          next: "swarmbook backup PARAMS --verify"

      # Another scheduler may still fill a gap. Otherwise a new backup ends it, but its period stays lost.
      - alert: ArchiveGap
        expr: time() - max(swarmbook_archive_last_gap_seconds{database="@{database}"}) < 3600
        for: 5m
        labels: {severity: page}
        annotations:
          what: "The archive has a gap, or the cluster was rolled back. Some recent points in time cannot be restored."
          next: "swarmbook archive PARAMS"

      - alert: TestRestoreOverdue
        expr: >-
          count(swarmbook_backup_failures{database="@{database}",task="restore"})
          unless time() - max(swarmbook_backup_last_verified_seconds{database="@{database}"}) < 7 * 86400
        for: 1d
        labels: {severity: page}
        annotations:
          what: "The weekly test restore is a day overdue."
          next: "swarmbook backup PARAMS --maintain --verify"

      - alert: ScheduledBackupAge
        expr: time() - max(swarmbook_backup_last_scheduled_seconds{database="@{database}"}) > @{scheduled} * 3600
        for: "@{for}"
        labels: {severity: page}
        annotations:
          what: "The last scheduled backup is more than @{scheduled} hours old."
          next: "swarmbook run PARAMS --only 11"

      # The nodes cannot delete backups, so the repository grows until an operator removes the expired ones.
      - alert: BackupMaintenanceOverdue
        expr: time() - max(swarmbook_backup_oldest_seconds{database="@{database}"}) > @{retained} * 86400
        for: "@{for}"
        labels: {severity: page}
        annotations:
          what: "The repository keeps growing: it holds backups that expired more than 30 days ago."
          next: "swarmbook backup PARAMS --maintain"

      # A timer runs `swarmbook archive` every minute. Commits since the last run exist only on the members.
      - alert: ArchiveAge
        expr: time() - max(swarmbook_archive_last_seconds{database="@{database}"}) > 600
        for: "@{for}"
        labels: {severity: page}
        annotations:
          what: "No binary logs were archived for {{ $value | humanizeDuration }}. If all members are lost, the commits since then cannot be restored."
          next: "swarmbook archive PARAMS"

      # The schedulers purge only archived logs, so the logs outgrow their limit while archiving fails.
      - alert: BinlogsOverLimit
        expr: max by (node) (min_over_time(swarmbook_binlog_excess_bytes{database="@{database}"}[10m])) > 0
        for: "@{for}"
        labels: {severity: page}
        annotations:
          what: "The binary logs on {{ $labels.node }} exceed mariadb_binlog_max_mb, because they are not archived yet."
          next: "swarmbook run PARAMS --only 11"
