# Alerts for a yr cluster. They expect the scrape job to be called yr, as in prometheus.yml.
groups:
  - name: yr
    rules:
      - alert: YrNodeDown
        expr: up{job="yr"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Node {{ $labels.instance }} does not answer. See `yr nodes`."
      - alert: YrNoMajority
        expr: max by (job) (yr_master_has_leader) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No master leads: a majority of the masters is down or cannot be reached. See `yr doctor` on a master."
      - alert: YrNodeCutOff
        expr: yr_node_joined == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Node {{ $labels.instance }} runs, but reaches no leader. See `yr doctor` there."
      - alert: YrMasterNotVoting
        expr: yr_master_votes * yr_master_has_leader == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Master {{ $labels.instance }} does not count toward the majority. See `yr masters list`."
      - alert: YrNodeUnreachable
        expr: yr_node_reachable == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The leader cannot connect to {{ $labels.instance }}. See `yr doctor` there."
      - alert: YrNodesSilent
        expr: max by (job) (yr_cluster_unreachable_nodes) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "A node sends no heartbeats. See `yr nodes`, and `yr give-up` if it is switched off for good."
      - alert: YrKeysOffline
        expr: max by (job) (yr_key_slots_offline) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Keys are unavailable, because all their nodes are unreachable. See `yr health`."
      - alert: YrSecondHolderMissing
        expr: max by (job) (yr_agent_key_values_awaiting_holder) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Large values wait for a new second holder. Add a node, or free shared memory."
      - alert: YrDiskFull
        expr: yr_disk_free_bytes < yr_disk_reserve_bytes
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The disk of {{ $labels.instance }} is full, and writes are refused. See `yr status`."
      - alert: YrDiskFillingUp
        expr: yr_disk_free_bytes < 2 * yr_disk_reserve_bytes or predict_linear(yr_disk_free_bytes[1h], 4 * 3600) < yr_disk_reserve_bytes
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} is almost full, or will be within 4 hours. See `yr status`."
      - alert: YrRecordsLarge
        expr: yr_disk_used_bytes{kind="records"} / ignoring (kind) yr_disk_size_bytes > 0.5
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The records take over half of the disk of {{ $labels.instance }}. See `yr status`."
      - alert: YrCounterNearLimit
        expr: yr_counter_used_ratio >= 0.8
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The counter {{ $labels.counter }} is 80% used. Run `yr doctor` on {{ $labels.instance }}."
      - alert: YrStorageQuota
        expr: max by (tenant) (sum by (instance, tenant) (yr_records_bytes)) > 0.9 * min by (tenant) (yr_records_quota_bytes)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Tenant {{ $labels.tenant }} uses over 90% of its quota of stored bytes. See `yr status`."
      - alert: YrDiskStalled
        expr: yr_disk_stalled == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The disk of master {{ $labels.instance }} does not finish its writes. See `yr doctor` there."
      - alert: YrSlowSyncs
        expr: rate(yr_records_sync_duration_seconds_sum[5m]) / rate(yr_records_sync_duration_seconds_count[5m]) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "A sync of the records on {{ $labels.instance }} takes over 100 ms on average. Check its disk."
      - alert: YrBackupOverdue
        expr: yr_backup_age_seconds > 2 * yr_backup_interval_seconds
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Master {{ $labels.instance }} has no recent complete backup. See `yr doctor` there."
      - alert: YrBackupIncomplete
        expr: yr_backup_incomplete_applications > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The last backup of master {{ $labels.instance }} lacks lasting folders. See `yr doctor` there."
      - alert: YrCertificateExpiring
        expr: yr_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.file }} on {{ $labels.instance }} expires within 14 days, or has expired. See `yr doctor` there."
      - alert: YrHostCertificateExpiring
        expr: yr_host_certificate_expiry_timestamp_seconds - time() < 7 * 86400
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The certificate of {{ $labels.host }} is missing or expires within 7 days. See `yr doctor` on {{ $labels.instance }}."
      - alert: YrDaemonRestarting
        expr: changes(process_start_time_seconds{job="yr"}[15m]) > 2
        labels: {severity: warning}
        annotations:
          summary: "The daemon of {{ $labels.instance }} keeps restarting. See `yr logs`."
      - alert: YrOutOfFileDescriptors
        expr: process_open_fds{job="yr"} / process_max_fds > 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The daemon of {{ $labels.instance }} is close to its limit of open files."
      - alert: YrSharedMemoryFull
        expr: yr_store_bytes{kind="live"} / ignoring (kind) yr_store_bytes{kind="capacity"} > 0.9
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Shared memory on {{ $labels.instance }} is over 90% full. See `yr list objects`."
      - alert: YrSpillingFails
        expr: increase(yr_agent_spill_errors_total[10m]) + increase(yr_agent_restore_errors_total[10m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "Node {{ $labels.instance }} cannot write objects to its disk or read them back."
      - alert: YrKeysLost
        expr: max by (job) (increase(yr_agent_key_slots_lost_total[1h]) + increase(yr_agent_key_values_lost_total[1h])) > 0
        labels: {severity: critical}
        annotations:
          summary: "Keys or values that were only in memory were lost with their nodes. See `yr health`."
      - alert: YrInstancesWaiting
        expr: sum without (state) (yr_instance_count{state=~"new|scheduling"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Instances on {{ $labels.instance }} wait for resources. See `yr list instances`."
      - alert: YrPoolFailing
        expr: yr_pools_failing > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "A node pool cannot start, list or remove machines. See `yr pools`."
      - alert: YrServiceErrors
        expr: sum by (function_name) (rate(function_invocations_total{http_code=~"5.."}[5m])) / sum by (function_name) (rate(function_invocations_total[5m])) > 0.05
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Over 5% of the requests to {{ $labels.function_name }} fail."
      - alert: YrServiceCannotStart
        expr: sum by (function_name) (increase(function_failed_starts_total[10m])) > 2
        labels: {severity: warning}
        annotations:
          summary: "Instances of {{ $labels.function_name }} fail to start. See `yr list services`."
      - alert: YrServiceQueueing
        expr: sum by (function_name) (min_over_time(function_queue_length[5m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Requests to {{ $labels.function_name }} keep waiting for an instance."
      - alert: YrTasksWaiting
        expr: max by (project, function) (yr_tasks_oldest_waiting_seconds) > 900
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A task {{ $labels.function }} that is over 15 minutes old waits for a worker. See `yr tasks list`."
      # The series of a state appears with its first task, which increase() alone would miss.
      - alert: YrTasksFailing
        expr: sum by (project, function) (yr_tasks_ended_total{state=~"failed|timed_out"} unless yr_tasks_ended_total offset 15m or increase(yr_tasks_ended_total{state=~"failed|timed_out"}[15m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "Tasks {{ $labels.function }} have failed for good. See `yr tasks list`."
      - alert: YrDeadLetters
        expr: max(yr_actor_dead_letters) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Messages to actors were given up. See `yr actors dead-letters`."
      - alert: YrTriggerFailing
        expr: max by (tenant, trigger) (yr_trigger_failing) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Trigger {{ $labels.trigger }} reads no messages. See `yr triggers list`."
      - alert: YrTriggerFallsBehind
        expr: max by (tenant, trigger) (yr_trigger_lag) > 1000 and max by (tenant, trigger) (deriv(yr_trigger_lag[10m])) >= 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The lag of trigger {{ $labels.trigger }} does not shrink. Give its task or actors more workers."
      - alert: YrTriggerDeadLetters
        expr: max by (tenant, trigger) (yr_trigger_dead_letters) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Trigger {{ $labels.trigger }} could not pass messages on. See `yr triggers dead-letters`."
      - alert: YrSpansDropped
        expr: sum by (instance, reason) (rate(yr_trace_spans_dropped_total[5m])) > 0
        for: 10m
        labels: {severity: info}
        annotations:
          summary: "Node {{ $labels.instance }} drops spans ({{ $labels.reason }}). Check the collector, or lower sampleRatio."
