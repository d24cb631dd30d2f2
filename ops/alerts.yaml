# Alert rules for Prometheus. Severity "page" wakes somebody, "ticket" does not.
# docs/reference/monitoring.md says what to do for each alert.
# The job that scrapes the nodes must have the name "rookery".
groups:
  - name: rookery
    rules:
      - alert: ClusterDown
        expr: (sum(up{job="rookery"}) or vector(0)) == 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "no node answers"

      - alert: ShardsWithoutLeader
        expr: max(rookery_shards_without_leader) > 0
        for: 30s
        labels: {severity: page}
        annotations:
          summary: "{{ $value }} shards have no leader: their users cannot send or receive messages"

      - alert: OneMoreFailureStopsIt
        expr: max(rookery_shards_at_risk) > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} shards stop if one more node fails"

      - alert: OneMoreFailureStopsItForLong
        expr: max(rookery_shards_at_risk) > 0
        for: 2h
        labels: {severity: page}
        annotations:
          summary: "for two hours, {{ $value }} shards would have stopped with one more failure"

      - alert: NodeDown
        expr: up{job="rookery"} == 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "node {{ $labels.instance }} does not answer"

      - alert: NodeUnfit
        expr: rookery_unfit > 0
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "node {{ $labels.instance }} is unfit ({{ $labels.cause }}): other nodes do its work"

      - alert: ReplicaDamaged
        expr: rookery_damaged_replicas > 0
        for: 10m
        labels: {severity: page}
        annotations:
          summary: "damage on {{ $labels.instance }} is not repaired: `rookery status` names the shard and the remedy"

      - alert: DamageFound
        expr: increase(rookery_damage_found_total[1d]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "node {{ $labels.instance }} has found damaged data: check its disk"

      - alert: ReplicasDiffer
        expr: rookery_diverged_replicas > 0
        labels: {severity: page}
        annotations:
          summary: "a replica on {{ $labels.instance }} differs from another: `rookery status` names the shard"

      - alert: LinkBad
        expr: rookery_link_bad > 0
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "the link from {{ $labels.instance }} to node {{ $labels.peer }} is cut, flapping or congested"

      - alert: DiskHangs
        expr: rookery_disk_wait_seconds > 30
        labels: {severity: page}
        annotations:
          summary: "a disk operation ({{ $labels.operation }}) of {{ $labels.instance }} has lasted for {{ $value | humanizeDuration }}"

      - alert: SendsRefused
        expr: |
          sum(rate(rookery_messages_refused_total{code=~"unavailable|internal|mailbox_full"}[5m]))
            > 0.01 * ((sum(rate(rookery_messages_accepted_total[5m])) or vector(0)) + sum(rate(rookery_messages_refused_total[5m])))
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "the cluster refuses more than 1 % of the messages"

      - alert: SendsSlow
        expr: histogram_quantile(0.99, sum by (le) (rate(rookery_send_seconds_bucket[10m]))) > 1
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "1 % of the messages wait longer than {{ $value | humanizeDuration }} for their check mark"

      - alert: DiskFillsUp
        expr: |
          rookery_disk_free_bytes / rookery_disk_size_bytes < 0.2
            or predict_linear(rookery_disk_free_bytes[6h], 86400) < 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "the disk of {{ $labels.instance }} is nearly full, or will be within a day"

      - alert: DiskAlmostFull
        expr: rookery_disk_free_bytes / rookery_disk_size_bytes < 0.05
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "the disk of {{ $labels.instance }} has {{ $value | humanizePercentage }} free space"

      - alert: DiskRefusesMessages
        expr: rookery_disk_full > 0 unless rookery_disk_refusing_shards == 0
        labels: {severity: page}
        annotations:
          summary: "the cluster refuses new messages, because the disk of {{ $labels.instance }} is nearly full"

      - alert: DiskStopsReplicas
        expr: (rookery_disk_full > 0 and rookery_disk_refusing_shards == 0) or rookery_disk_waiting_shards > 0
        labels: {severity: page}
        annotations:
          summary: "the replicas on {{ $labels.instance }} wait for disk space, so no other node may fail"

      - alert: DiskSlow
        expr: histogram_quantile(0.99, sum by (instance, le) (rate(rookery_journal_write_seconds_bucket[10m]))) > 0.1
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "1 % of the journal writes of {{ $labels.instance }} take longer than {{ $value | humanizeDuration }}"

      - alert: ClockOff
        expr: abs(rookery_clock_offset_seconds) > 1
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "the clock of {{ $labels.instance }} differs by {{ $value | humanizeDuration }} from the others"

      - alert: ReplicaBehind
        expr: rookery_replica_lag_entries > 1000 and deriv(rookery_replica_lag_entries[15m]) > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "a replica of a shard on {{ $labels.instance }} falls further behind: {{ $value }} entries"

      - alert: FilesWithOneCopy
        expr: sum(rookery_media_single_copies) > 0
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} files are on one disk only"

      - alert: BackupOld
        expr: min(rookery_backup_age_seconds) > 2 * 86400 or absent(rookery_backup_age_seconds)
        for: 6h
        labels: {severity: ticket}
        annotations:
          summary: "the cluster has no complete backup of the last two days"

      - alert: FilesLost
        expr: max(rookery_media_lost_files) > 0
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "{{ $value }} files have no copy on any node"

      - alert: UserBackupsNotRenewed
        expr: max(rookery_user_backups_not_renewed) > 0
        for: 1d
        labels: {severity: ticket}
        annotations:
          summary: "the files in the backups of {{ $value }} users will expire"

      - alert: DrainForgotten
        expr: rookery_draining > 0
        for: 2h
        labels: {severity: ticket}
        annotations:
          summary: "node {{ $labels.instance }} was drained and accepts no clients"

      - alert: MemoryBudgetExceeded
        expr: rookery_state_bytes / rookery_memory_budget_bytes > 1.25
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "the mailboxes of {{ $labels.instance }} take {{ $value | humanizePercentage }} of their memory budget"

      - alert: PushDelayed
        expr: rookery_push_oldest_seconds > 60
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "a notification on {{ $labels.instance }} has waited {{ $value | humanizeDuration }} for {{ $labels.service }}"

      - alert: ActorsFail
        expr: increase(rookery_actor_failures_total[1h]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "an actor of the kind {{ $labels.kind }} has failed on {{ $labels.instance }}: see `rookery actors`"

      - alert: VersionsDiffer
        expr: count(count by (version) (rookery_build_info)) > 1
        for: 1d
        labels: {severity: ticket}
        annotations:
          summary: "the nodes have {{ $value }} different versions: an upgrade was not finished"

      - alert: CertificateForAnotherName
        expr: rookery_certificate_wrong_names > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "the certificate file of {{ $labels.instance }} lacks a name of the node"

      - alert: CertificateOrderFails
        expr: rookery_certificate_failing_names > 0
        for: 30m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} cannot get or renew a certificate"

      - alert: CertificateEnds
        # Nodes renew an automatic certificate when a third of its life is left.
        expr: >-
          rookery_certificate_end_seconds - time() < 14 * 86400
          unless rookery_certificate_end_seconds - time() > rookery_certificate_life_seconds / 4
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "the certificate of {{ $labels.instance }} ends in {{ $value | humanizeDuration }}"

      - alert: UserReport
        expr: sum(increase(rookery_reports_total[1h])) > 0
        labels: {severity: ticket}
        annotations:
          summary: "a user has reported a person or a group: see `rookery reports`"
