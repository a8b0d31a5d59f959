# Alert rules for Prometheus. Scrape all nodes of a cluster in one job. The rules that use the metric "up"
# expect the name "cairn". A cluster is identified by the labels "job" and, on Kubernetes, "namespace".
# The links to the documentation begin with the external label "cairn": set it to the HTTP address of a node.
# One incident pages once: a rule with "unless ... ALERTS" leaves it to the alert that it names there.
# A rule that names itself in ALERTS keeps firing for five minutes after its cause was last seen, because series vanish
# for a moment while a node restarts. (keep_firing_for would not load before Prometheus 2.42.)
# Scrape and evaluate at least every two minutes.
groups:
  - name: cairn
    rules:
      - alert: CairnClusterDown
        # Targets that have disappeared count as down for an hour, because absent() is false while another namespace has any.
        expr: sum by (job, namespace) (up{job="cairn"} or 0 * last_over_time(up{job="cairn"}[1h])) == 0 or absent(up{job="cairn"})
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No Cairn node answers"
          description: "All nodes are down, unreachable, or missing from the job. No other critical alert can fire. Run: cairn cluster check. Without a node, the runbook is in /usr/share/doc/cairn."
          runbook_url: "{{ $externalLabels.cairn }}/docs/alerts/CairnClusterDown"
      - alert: CairnPartitionsWithoutLeader
        # The median, because a single node that is cut off knows no leaders.
        expr: quantile by (job, namespace) (0.5, cairn_partitions_without_leader) > 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions have no leader"
          description: "Nobody can write or read them. Start their nodes: cairn partition list --leaderless"
          runbook_url: "{{ $externalLabels.cairn }}/docs/findings/leaderless"
      - alert: CairnMetadataWithoutLeader
        expr: >-
          sum by (job, namespace) (cairn_metadata_leader) == 0
          unless on (job, namespace) ALERTS{alertname="CairnPartitionsWithoutLeader", alertstate="firing"}
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The metadata group has no leader"
          description: "Topics and nodes cannot change. Start the nodes that are down: cairn cluster check"
          runbook_url: "{{ $externalLabels.cairn }}/docs/findings/metadata_no_quorum"
      - alert: CairnPartitionsAtRisk
        expr: >-
          sum by (job, namespace) (cairn_partitions_at_risk) > 0
          unless on (job, namespace) ALERTS{alertname=~"CairnPartitionsWithoutLeader|CairnLogFull|CairnDiskFull|CairnDiskHangs", alertstate="firing"}
          or max by (job, namespace) (max_over_time(cairn_partitions_at_risk[5m])) > 0
          and on (job, namespace) ALERTS{alertname="CairnPartitionsAtRisk", alertstate="firing"}
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "The next failure stops {{ $value }} partitions"
          description: "Stop no other node. To see what is missing: cairn partition list --under-replicated"
          runbook_url: "{{ $externalLabels.cairn }}/docs/findings/at_risk"
      - alert: CairnLogFull
        expr: >-
          cairn_log_full == 1
          unless on (job, namespace, instance) cairn_check_finding{code="disk_full"}
          or max_over_time(cairn_log_full[5m]) == 1
          and on (job, namespace, instance) ALERTS{alertname="CairnLogFull", alertstate="firing"}
          and on (job, namespace, instance) (up{job="cairn"} == 0 or cairn_uptime_seconds < 300)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} refuses records, because its log is full"
          description: "Enlarge the volume (and raise log.max.bytes unless it is auto), shorten the retention of topics that are not tiered, or delete topics."
          runbook_url: "{{ $externalLabels.cairn }}/docs/findings/log_full"
      - alert: CairnDiskFull
        expr: >-
          cairn_check_finding{code="disk_full"} == 1
          or max_over_time(cairn_check_finding{code="disk_full"}[5m])
          and on (job, namespace, instance) ALERTS{alertname="CairnDiskFull", alertstate="firing"}
          and on (job, namespace, instance) (up{job="cairn"} == 0 or cairn_uptime_seconds < 300)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The file system of {{ $labels.instance }} is out of space or inodes"
          description: "Remove other programs' files, or enlarge it. Never delete files in data.dir."
          runbook_url: "{{ $externalLabels.cairn }}/docs/findings/disk_full"
      - alert: CairnDiskHangs
        expr: >-
          max by (job, namespace) (cairn_check_finding{code="disk_hangs"})
          or max by (job, namespace) (max_over_time(cairn_check_finding{code="disk_hangs"}[5m]))
          and on (job, namespace) ALERTS{alertname="CairnDiskHangs", alertstate="firing"}
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The disk of a node hangs"
          description: "If it does not recover, stop that node. To see which: cairn cluster check"
          runbook_url: "{{ $externalLabels.cairn }}/docs/findings/disk_hangs"
      - alert: CairnGroupLostRecords
        expr: >-
          max by (job, namespace, group) (cairn_group_alarm{code="group_lost_records"})
          unless on (job, namespace, group) cairn_group_inactive
          or max by (job, namespace, group) (max_over_time(cairn_group_alarm{code="group_lost_records"}[5m]))
          and on (job, namespace, group) ALERTS{alertname="CairnGroupLostRecords", alertstate="firing"}
          unless on (job, namespace, group) cairn_group_muted
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Consumer group {{ $labels.group }} has lost unread records"
          description: "To see how many: cairn group lag NAME. To clear the alert, add --acknowledge."
          runbook_url: "{{ $externalLabels.cairn }}/docs/findings/group_lost_records"
      - alert: CairnGroupFailing
        # A group that fails and is late is one incident. The alert that fires first lasts until both have ended.
        expr: >-
          max by (job, namespace, group) (cairn_group_alarm{code="group_failing"})
          unless on (job, namespace, group) ALERTS{alertname="CairnGroupLate"}
          or (max by (job, namespace, group) (max_over_time(cairn_group_alarm{code="group_failing"}[5m]))
          or max by (job, namespace, group) (max_over_time(cairn_group_alarm{code=~"group_lag_objective|group_stalled|group_topic_unread|group_retries_.*"}[5m]))
          and on (job, namespace, group) max_over_time(cairn_group_lag_objective_seconds[5m]))
          and on (job, namespace, group) ALERTS{alertname="CairnGroupFailing", alertstate="firing"}
          unless on (job, namespace, group) cairn_group_muted
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "The recent records of group {{ $labels.group }} fail, and wait for another attempt or become dead letters"
          description: "Find the cause in the logs of its consumers. To see how many wait: cairn group lag NAME. The alert also lasts while the group misses its lag objective."
          runbook_url: "{{ $externalLabels.cairn }}/docs/findings/group_failing"
      - alert: CairnGroupLate
        # The range of a minute keeps the alert pending while the coordinator changes, but may have no scrape in it.
        expr: >-
          max by (job, namespace, group) (cairn_group_alarm{code=~"group_lag_objective|group_stalled|group_topic_unread|group_retries_.*"}
          or max_over_time(cairn_group_alarm{code=~"group_lag_objective|group_stalled|group_topic_unread|group_retries_.*"}[1m]))
          and on (job, namespace, group) max_over_time(cairn_group_lag_objective_seconds[5m])
          unless on (job, namespace, group) ALERTS{alertname="CairnGroupFailing", alertstate="firing"}
          or max by (job, namespace, group) (max_over_time(cairn_group_alarm{code=~"group_failing|group_lag_objective|group_stalled|group_topic_unread|group_retries_.*"}[5m]))
          and on (job, namespace, group) ALERTS{alertname="CairnGroupLate", alertstate="firing"}
          unless on (job, namespace, group) cairn_group_muted
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Group {{ $labels.group }} misses its lag objective"
          description: "To see the cause: cairn cluster check"
          runbook_url: "{{ $externalLabels.cairn }}/docs/findings/group_lag_objective"
      - alert: CairnNodeRestarting
        expr: count by (job, namespace) (resets(cairn_uptime_seconds[30m]) >= 5 and last_over_time(cairn_uptime_seconds[10m]) < 600)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} nodes keep restarting"
          description: "cairn_uptime_seconds shows which. Read their last log lines before a restart, and those of the kernel."
          runbook_url: "{{ $externalLabels.cairn }}/docs/alerts/CairnNodeRestarting"
      - alert: CairnClientsAffected
        # Every error of cairn cluster check, except those on which another critical alert is based.
        expr: >-
          max by (job, namespace, code) (cairn_check_finding{severity="error", code!~"disk_full|disk_hangs|tier_records_refused|tier_segment_unreadable"})
          unless on (job, namespace, code) (cairn_check_finding{code=~"leaderless|majority_lost|metadata_no_quorum|at_risk|log_full|partitions_held"}
          and on (job, namespace) ALERTS{alertname=~"Cairn.*WithoutLeader|CairnLogFull|CairnDiskFull|CairnDiskHangs", alertstate="firing"})
          or max by (job, namespace, code) (max_over_time(cairn_check_finding{severity="error"}[5m]))
          and on (job, namespace, code) ALERTS{alertname="CairnClientsAffected", alertstate="firing"}
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "The cluster has an error that affects clients: {{ $labels.code }}"
          description: "To see what to do: cairn cluster check"
          runbook_url: "{{ $externalLabels.cairn }}/docs/findings/{{ $labels.code }}"
      - alert: CairnNotScraped
        expr: up{job="cairn"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: "Read its last log lines, and start it."
          runbook_url: "{{ $externalLabels.cairn }}/docs/alerts/CairnNotScraped"
      - alert: CairnNodeNotMonitored
        # More nodes are up than report metrics.
        expr: max by (job, namespace) (cairn_nodes - cairn_nodes_missing) - count by (job, namespace) (cairn_nodes) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} nodes are up, but Prometheus does not scrape them"
          description: "Their disks and consumer groups can raise no alert. Compare the targets with: cairn node list"
          runbook_url: "{{ $externalLabels.cairn }}/docs/alerts/CairnNodeNotMonitored"
      - alert: CairnNodesMissing
        expr: max by (job, namespace) (cairn_nodes_missing) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} nodes are missing"
          description: "Start or decommission them: cairn node list"
          runbook_url: "{{ $externalLabels.cairn }}/docs/findings/node_down"
      - alert: CairnLinkSlow
        expr: max by (job, namespace) (cairn_check_finding{code="link_slow"})
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "A link between nodes is stuck, slow or lossy"
          description: "Check the MTU and the network of the node that is named first by: cairn cluster check"
          runbook_url: "{{ $externalLabels.cairn }}/docs/findings/link_slow"
      - alert: CairnMetadataBehind
        expr: max by (job, namespace) (cairn_check_finding{code="metadata_behind"})
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "A node does not get changes of the metadata"
          description: "Repair its disk or network, or stop it. To see which: cairn cluster check"
          runbook_url: "{{ $externalLabels.cairn }}/docs/findings/metadata_behind"
      - alert: CairnMovesStalled
        expr: sum by (job, namespace) (cairn_moves_stalled) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} moves get no further"
          description: "To see why: cairn rebalance describe"
          runbook_url: "{{ $externalLabels.cairn }}/docs/findings/move_stalled"
      - alert: CairnRackMissing
        # The hour leaves time for a rolling restart that introduces racks.
        expr: max by (job, namespace) (cairn_check_finding{code="rack_missing"})
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "Only some nodes have a rack"
          description: "Set node.rack on the others, or the loss of one zone can take partitions offline. To see which: cairn cluster check"
          runbook_url: "{{ $externalLabels.cairn }}/docs/findings/rack_missing"
      - alert: CairnNoRoomForNodeLoss
        # A new metadata leader needs some minutes for its first prediction.
        expr: max by (job, namespace) (max_over_time(cairn_node_loss_missing_bytes[15m])) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The cluster is too full to heal the loss of a node"
          description: "Self-healing would lack {{ $value | humanize }}B. To see for which nodes: cairn cluster what-if"
          runbook_url: "{{ $externalLabels.cairn }}/docs/findings/no_room_for_node_loss"
      - alert: CairnLogFilling
        expr: (cairn_log_bytes - cairn_log_dead_bytes) / cairn_log_limit_bytes > 0.8 or cairn_log_full_in_seconds < 3 * 86400
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The log of {{ $labels.instance }} will soon be full"
          description: "cairn_topic_bytes shows which topics take the space."
          runbook_url: "{{ $externalLabels.cairn }}/docs/findings/log_filling"
      - alert: CairnUpgradeNotFinalized
        expr: max by (job, namespace) (cairn_upgrade_not_finalized) == 1
        for: 1d
        labels: {severity: warning}
        annotations:
          summary: "An upgrade is not finalized"
          description: "If all nodes work well: cairn cluster upgrade --finalize"
          runbook_url: "{{ $externalLabels.cairn }}/docs/findings/upgrade_not_finalized"
      - alert: CairnSlowDisk
        expr: histogram_quantile(0.99, rate(cairn_log_sync_duration_seconds_bucket[5m])) > 0.25 or on (job, namespace, instance) cairn_check_finding{code="disk_slow"}
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} is slow"
          description: "Producers wait for it. Check the disk, or move partitions away."
          runbook_url: "{{ $externalLabels.cairn }}/docs/findings/disk_slow"
      - alert: CairnLoopStalls
        expr: increase(cairn_loop_stalls_total[15m]) > 3
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} stands still again and again"
          description: "It has too little CPU, or its machine is paused."
          runbook_url: "{{ $externalLabels.cairn }}/docs/alerts/CairnLoopStalls"
      - alert: CairnCpuThrottled
        expr: rate(cairn_cpu_throttled_periods_total[5m]) / rate(cairn_cpu_periods_total[5m]) > 0.25
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is slowed down by its CPU limit"
          description: "Raise or remove the CPU limit of its container or cgroup."
          runbook_url: "{{ $externalLabels.cairn }}/docs/findings/cpu_throttled"
      - alert: CairnLogLinesDropped
        expr: increase(cairn_log_lines_dropped_total[10m]) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} drops log lines"
          description: "Its standard error or log.file is blocked, too slow or full."
          runbook_url: "{{ $externalLabels.cairn }}/docs/findings/log_lines_dropped"
      - alert: CairnGroupRetentionRisk
        expr: >-
          max by (job, namespace, group) (cairn_group_alarm{code="group_retention_risk"})
          or max by (job, namespace, group) (cairn_group_alarm{code="group_lost_records"}) and on (job, namespace, group) cairn_group_inactive
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Retention will soon delete, or has deleted, records that consumer group {{ $labels.group }} has not read"
          description: "Increase the retention, and see why the group is behind: cairn group lag NAME"
          runbook_url: "{{ $externalLabels.cairn }}/docs/findings/group_retention_risk"
      - alert: CairnGroupBehind
        expr: >-
          max by (job, namespace, group, code) (cairn_group_alarm{code!~"group_lost_records|group_retention_risk|group_failing|group_retries_.*|group_dead_letters_.*|group_dropped_records"})
          unless on (job, namespace, group) cairn_group_lag_objective_seconds
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Consumer group {{ $labels.group }} is behind: {{ $labels.code }}"
          description: "To see the partitions and their members: cairn group lag NAME"
          runbook_url: "{{ $externalLabels.cairn }}/docs/findings/{{ $labels.code }}"
      - alert: CairnRetriesStuck
        expr: >-
          max by (job, namespace, group, code) (cairn_group_alarm{code=~"group_retries_.*"})
          unless on (job, namespace, group) cairn_group_lag_objective_seconds
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Failed records of group {{ $labels.group }} get no further attempt: {{ $labels.code }}"
          description: "To see where they wait, and what to do: cairn cluster check"
          runbook_url: "{{ $externalLabels.cairn }}/docs/findings/{{ $labels.code }}"
      - alert: CairnDeadLettersAtRisk
        expr: max by (job, namespace, group, code) (cairn_group_alarm{code=~"group_dead_letters_.*"})
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Open dead letters of group {{ $labels.group }} will soon be deleted, or have been: {{ $labels.code }}"
          description: "Redrive or discard those that are left: cairn dead list NAME"
          runbook_url: "{{ $externalLabels.cairn }}/docs/findings/{{ $labels.code }}"
      - alert: CairnGroupDroppedRecords
        expr: max by (job, namespace, group) (cairn_group_alarm{code="group_dropped_records"})
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Share group {{ $labels.group }} has dropped failed records"
          description: "To see how many: cairn group lag NAME. To clear the alert, add --acknowledge."
          runbook_url: "{{ $externalLabels.cairn }}/docs/findings/group_dropped_records"
      - alert: CairnGroupMissing
        expr: max by (job, namespace, group) (cairn_group_missing_seconds > cairn_group_lag_objective_seconds)
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Group {{ $labels.group }} has a lag objective, but neither members nor offsets"
          description: "Start its consumers, check their group.id, or remove the objective."
          runbook_url: "{{ $externalLabels.cairn }}/docs/findings/group_missing"
      - alert: CairnTransactionOpen
        expr: max by (job, namespace, topic) (cairn_topic_open_transaction_seconds) > 300
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "An open transaction holds back the records of topic {{ $labels.topic }}"
          description: "Consumers with read_committed wait for it. To find it: cairn txn list"
          runbook_url: "{{ $externalLabels.cairn }}/docs/alerts/CairnTransactionOpen"
      - alert: CairnScheduleLate
        expr: max by (job, namespace) (cairn_check_finding{code="schedule_late"})
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Scheduled records are overdue"
          description: "To see the topic and the cause: cairn cluster check"
          runbook_url: "{{ $externalLabels.cairn }}/docs/findings/schedule_late"
      - alert: CairnDeduplicationOff
        # Only a topic with once.by has cairn_topic_once_values.
        expr: >-
          max by (job, namespace, topic) (max_over_time(cairn_topic_once_values[6h]))
          and on (job, namespace, topic) cairn_topic_bytes unless on (job, namespace, topic) cairn_topic_once_values
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Topic {{ $labels.topic }} no longer drops duplicates"
          description: "It has lost its config once.by. If that was intended, the alert ends after six hours."
          runbook_url: "{{ $externalLabels.cairn }}/docs/alerts/CairnDeduplicationOff"
      - alert: CairnDeduplicationRefusesRecords
        expr: max by (job, namespace) (cairn_check_finding{code="once_records_refused"})
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "A topic with once.by keeps rejecting a producer's records"
          description: "To see the producer and the topic: cairn cluster check"
          runbook_url: "{{ $externalLabels.cairn }}/docs/findings/once_records_refused"
      - alert: CairnMirrorStopped
        expr: count by (job, namespace, mirror, topic, cause) (cairn_mirror_partition_problem{state="stopped"})
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Mirror {{ $labels.mirror }} has stopped copying {{ $labels.topic }}: {{ $labels.cause }}"
          description: "To see the partitions and the cause: cairn mirror describe {{ $labels.mirror }}"
          runbook_url: "{{ $externalLabels.cairn }}/docs/findings/mirror_stopped"
      - alert: CairnMirrorBehind
        expr: >-
          max by (job, namespace, mirror) (cairn_mirror_lag_seconds) > 300
          or max by (job, namespace, mirror) (cairn_mirror_offsets_age_seconds) > 300
          or max by (job, namespace, mirror) (min_over_time(cairn_mirror_partitions{state="waiting"}[5m])) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Mirror {{ $labels.mirror }} is more than five minutes behind its source"
          description: "To see the partitions and the cause: cairn mirror describe {{ $labels.mirror }}"
          runbook_url: "{{ $externalLabels.cairn }}/docs/findings/mirror_waiting"
      - alert: CairnMirrorSourceWritten
        expr: max by (job, namespace, mirror) (cairn_mirror_problems{code="source_still_written"})
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The source of mirror {{ $labels.mirror }} has records that came after the promotion"
          description: "To see the partitions and the cause: cairn mirror describe {{ $labels.mirror }}"
          runbook_url: "{{ $externalLabels.cairn }}/docs/findings/mirror_source_written"
      - alert: CairnBackupFailing
        expr: max by (job, namespace, code) (cairn_check_finding{code=~"backup_.*|bucket_unclaimed"})
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The backup is failing or behind: {{ $labels.code }}"
          description: "To see the cause: cairn backup describe"
          runbook_url: "{{ $externalLabels.cairn }}/docs/findings/{{ $labels.code }}"
      - alert: CairnErasureLate
        expr: max by (job, namespace) (cairn_check_finding{code="erasure_late"})
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Deleted data is about to miss erase.deadline.ms, or has missed it"
          description: "To see what holds it up: cairn erase describe"
          runbook_url: "{{ $externalLabels.cairn }}/docs/findings/erasure_late"
      - alert: CairnErasureBlocked
        expr: max by (job, namespace) (cairn_check_finding{code="erasure_blocked"})
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "A partition or a log cannot erase its deleted data"
          description: "To see which one, and why: cairn cluster check"
          runbook_url: "{{ $externalLabels.cairn }}/docs/findings/erasure_blocked"
      - alert: CairnCompactionFailing
        expr: sum without (shard) (increase(cairn_compactions_failed_total[30m])) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "Compaction or erasure keeps failing on {{ $labels.instance }}"
          description: "To see the partition and the cause, search its log for compaction_failed."
          runbook_url: "{{ $externalLabels.cairn }}/docs/alerts/CairnCompactionFailing"
      - alert: CairnTierUploadsBehind
        expr: max by (job, namespace, code) (cairn_check_finding{code=~"tier_upload_.*"})
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Uploads of tiered topics fail or are behind: {{ $labels.code }}"
          description: "To see the cause: cairn cluster check"
          runbook_url: "{{ $externalLabels.cairn }}/docs/findings/{{ $labels.code }}"
      - alert: CairnTieredTopicUnavailable
        expr: >-
          max by (job, namespace, code) (cairn_check_finding{code=~"tier_records_refused|tier_segment_unreadable"})
          or max by (job, namespace, code) (max_over_time(cairn_check_finding{code=~"tier_records_refused|tier_segment_unreadable"}[5m]))
          and on (job, namespace, code) ALERTS{alertname="CairnTieredTopicUnavailable", alertstate="firing"}
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "A tiered topic cannot be written or read: {{ $labels.code }}"
          description: "To see the cause: cairn cluster check"
          runbook_url: "{{ $externalLabels.cairn }}/docs/findings/{{ $labels.code }}"
      - alert: CairnLimitNear
        expr: max by (job, namespace) (cairn_check_finding{code="limit_near", severity="warning"})
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "A limit of the cluster is nearly reached"
          description: "To see which one, and what to do: cairn cluster check"
          runbook_url: "{{ $externalLabels.cairn }}/docs/findings/limit_near"
      - alert: CairnOtherFinding
        expr: max by (job, namespace, code) (cairn_check_finding{severity="warning", code!~"leaderless|at_risk|disk_full|disk_hangs|disk_slow|link_slow|metadata_behind|log_full|log_filling|node_down|move_stalled|cpu_throttled|log_lines_dropped|limit_near|group_.*|backup_.*|bucket_unclaimed|erasure_late|erasure_blocked|tier_.*|mirror_stopped|mirror_waiting|mirror_source_written|schedule_late|once_records_refused|upgrade_not_finalized"})
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The cluster has a problem: {{ $labels.code }}"
          description: "To see what to do: cairn cluster check"
          runbook_url: "{{ $externalLabels.cairn }}/docs/findings/{{ $labels.code }}"
