# promtool test rules alerts_test.yml: each alert is silent while all is well, and fires afterwards.
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - {series: 'up{job="yr",instance="a"}', values: 1x10 0x30}
    alert_rule_test:
      - {alertname: YrNodeDown, eval_time: 10m}
      - alertname: YrNodeDown
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, job: yr, instance: a}
            exp_annotations: {summary: "Node a does not answer. See `yr nodes`."}
  - interval: 1m
    input_series:
      - {series: 'yr_master_has_leader{job="yr",instance="a"}', values: 0x10 0x30}
      - {series: 'yr_master_has_leader{job="yr",instance="b"}', values: 1x10 0x30}
    alert_rule_test:
      - {alertname: YrNoMajority, eval_time: 10m}
      - alertname: YrNoMajority
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, job: yr}
            exp_annotations: {summary: "No master leads: a majority of the masters is down or cannot be reached. See `yr doctor` on a master."}
  - interval: 1m
    input_series:
      - {series: 'yr_node_joined{instance="a"}', values: 1x10 0x30}
    alert_rule_test:
      - {alertname: YrNodeCutOff, eval_time: 10m}
      - alertname: YrNodeCutOff
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, instance: a}
            exp_annotations: {summary: "Node a runs, but reaches no leader. See `yr doctor` there."}
  - interval: 1m
    input_series:
      - {series: 'yr_backup_age_seconds{instance="a"}', values: 0+60x60}
      - {series: 'yr_backup_interval_seconds{instance="a"}', values: 600x60}
      - {series: 'yr_backup_incomplete_applications{instance="a"}', values: 0x20 1x40}
    alert_rule_test:
      - {alertname: YrBackupIncomplete, eval_time: 30m}
      - alertname: YrBackupIncomplete
        eval_time: 40m
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations: {summary: "The last backup of master a lacks lasting folders. See `yr doctor` there."}
      - {alertname: YrBackupOverdue, eval_time: 30m}
      - alertname: YrBackupOverdue
        eval_time: 40m
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations: {summary: "Master a has no recent complete backup. See `yr doctor` there."}
  - interval: 1m
    input_series:
      - {series: 'yr_master_votes{instance="a"}', values: 1x10 0x30}
      - {series: 'yr_master_has_leader{instance="a"}', values: 1x10 1x30}
    alert_rule_test:
      - {alertname: YrMasterNotVoting, eval_time: 10m}
      - alertname: YrMasterNotVoting
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations: {summary: "Master a does not count toward the majority. See `yr masters list`."}
  - interval: 1m
    input_series:
      - {series: 'yr_certificate_expiry_timestamp_seconds{instance="a",file="module.crt"}', values: 1210260x41}
    alert_rule_test:
      - {alertname: YrCertificateExpiring, eval_time: 10m}
      - alertname: YrCertificateExpiring
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, file: module.crt}
            exp_annotations: {summary: "module.crt on a expires within 14 days, or has expired. See `yr doctor` there."}
  - interval: 1m
    input_series:
      - {series: 'yr_host_certificate_expiry_timestamp_seconds{instance="a",host="shop.test"}', values: 605460x41}
    alert_rule_test:
      - {alertname: YrHostCertificateExpiring, eval_time: 10m}
      - alertname: YrHostCertificateExpiring
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, host: shop.test}
            exp_annotations: {summary: "The certificate of shop.test is missing or expires within 7 days. See `yr doctor` on a."}
  - interval: 1m
    input_series:
      - {series: 'process_start_time_seconds{job="yr",instance="a"}', values: 1x10 2+1x30}
    alert_rule_test:
      - {alertname: YrDaemonRestarting, eval_time: 10m}
      - alertname: YrDaemonRestarting
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: yr, instance: a}
            exp_annotations: {summary: "The daemon of a keeps restarting. See `yr logs`."}
  - interval: 1m
    input_series:
      - {series: 'process_open_fds{job="yr",instance="a"}', values: 10x10 95x30}
      - {series: 'process_max_fds{job="yr",instance="a"}', values: 100x10 100x30}
    alert_rule_test:
      - {alertname: YrOutOfFileDescriptors, eval_time: 10m}
      - alertname: YrOutOfFileDescriptors
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: yr, instance: a}
            exp_annotations: {summary: "The daemon of a is close to its limit of open files."}
  - interval: 1m
    input_series:
      - {series: 'yr_store_bytes{kind="live",instance="a"}', values: 50x10 95x30}
      - {series: 'yr_store_bytes{kind="capacity",instance="a"}', values: 100x10 100x30}
    alert_rule_test:
      - {alertname: YrSharedMemoryFull, eval_time: 10m}
      - alertname: YrSharedMemoryFull
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations: {summary: "Shared memory on a is over 90% full. See `yr list objects`."}
  - interval: 1m
    input_series:
      - {series: 'yr_agent_spill_errors_total{instance="a"}', values: 0x10 1+1x30}
      - {series: 'yr_agent_restore_errors_total{instance="a"}', values: 0x10 0x30}
    alert_rule_test:
      - {alertname: YrSpillingFails, eval_time: 10m}
      - alertname: YrSpillingFails
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, instance: a}
            exp_annotations: {summary: "Node a cannot write objects to its disk or read them back."}
  - interval: 1m
    input_series:
      - {series: 'yr_pools_failing{instance="a"}', values: 0x10 1x30}
    alert_rule_test:
      - {alertname: YrPoolFailing, eval_time: 10m}
      - alertname: YrPoolFailing
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations: {summary: "A node pool cannot start, list or remove machines. See `yr pools`."}
  - interval: 1m
    input_series:
      - {series: 'yr_instance_count{instance="a",state="scheduling"}', values: 0x10 3x30}
    alert_rule_test:
      - {alertname: YrInstancesWaiting, eval_time: 10m}
      - alertname: YrInstancesWaiting
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations: {summary: "Instances on a wait for resources. See `yr list instances`."}
  - interval: 1m
    input_series:
      - {series: 'function_invocations_total{http_code="200",function_name="f"}', values: 0+100x10 1100+100x30}
      - {series: 'function_invocations_total{http_code="500",function_name="f"}', values: 0+1x10 30+20x30}
    alert_rule_test:
      - {alertname: YrServiceErrors, eval_time: 10m}
      - alertname: YrServiceErrors
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, function_name: f}
            exp_annotations: {summary: "Over 5% of the requests to f fail."}
  - interval: 1m
    input_series:
      - {series: 'function_failed_starts_total{function_name="f"}', values: 0x10 1+1x30}
    alert_rule_test:
      - {alertname: YrServiceCannotStart, eval_time: 10m}
      - alertname: YrServiceCannotStart
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, function_name: f}
            exp_annotations: {summary: "Instances of f fail to start. See `yr list services`."}
  - interval: 1m
    input_series:
      - {series: 'function_queue_length{function_name="f"}', values: 0x10 4x30}
    alert_rule_test:
      - {alertname: YrServiceQueueing, eval_time: 10m}
      - alertname: YrServiceQueueing
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, function_name: f}
            exp_annotations: {summary: "Requests to f keep waiting for an instance."}
  - interval: 1m
    input_series:
      - {series: 'yr_tasks_oldest_waiting_seconds{project="p",function="t"}', values: 5x10 1000x30}
    alert_rule_test:
      - {alertname: YrTasksWaiting, eval_time: 10m}
      - alertname: YrTasksWaiting
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, project: p, function: t}
            exp_annotations: {summary: "A task t that is over 15 minutes old waits for a worker. See `yr tasks list`."}
  - interval: 1m
    input_series:
      - {series: 'yr_tasks_ended_total{project="p",function="t",state="failed"}', values: _x20 1x20}
    alert_rule_test:
      - {alertname: YrTasksFailing, eval_time: 10m}
      - alertname: YrTasksFailing
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, project: p, function: t}
            exp_annotations: {summary: "Tasks t have failed for good. See `yr tasks list`."}
  - interval: 1m
    input_series:
      - {series: 'yr_actor_dead_letters{instance="a"}', values: 0x10 1x30}
    alert_rule_test:
      - {alertname: YrDeadLetters, eval_time: 10m}
      - alertname: YrDeadLetters
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations: {summary: "Messages to actors were given up. See `yr actors dead-letters`."}
  - interval: 1m
    input_series:
      - {series: 'yr_trigger_failing{tenant="default",trigger="shop/in",instance="a"}', values: 0x10 1x30}
      - {series: 'yr_trigger_lag{tenant="default",trigger="shop/in",instance="a"}', values: 0x10 2000+100x30}
      - {series: 'yr_trigger_dead_letters{tenant="default",trigger="shop/in",instance="a"}', values: 0x10 1x30}
    alert_rule_test:
      - {alertname: YrTriggerFailing, eval_time: 10m}
      - alertname: YrTriggerFailing
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, tenant: default, trigger: shop/in}
            exp_annotations: {summary: "Trigger shop/in reads no messages. See `yr triggers list`."}
      - {alertname: YrTriggerFallsBehind, eval_time: 20m}
      - alertname: YrTriggerFallsBehind
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, tenant: default, trigger: shop/in}
            exp_annotations: {summary: "The lag of trigger shop/in does not shrink. Give its task or actors more workers."}
      - {alertname: YrTriggerDeadLetters, eval_time: 10m}
      - alertname: YrTriggerDeadLetters
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, tenant: default, trigger: shop/in}
            exp_annotations: {summary: "Trigger shop/in could not pass messages on. See `yr triggers dead-letters`."}
  - interval: 1m
    input_series:
      - {series: 'yr_trace_spans_dropped_total{reason="queue_full",instance="a"}', values: 0x10 5+5x30}
    alert_rule_test:
      - {alertname: YrSpansDropped, eval_time: 10m}
      - alertname: YrSpansDropped
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: info, instance: a, reason: queue_full}
            exp_annotations: {summary: "Node a drops spans (queue_full). Check the collector, or lower sampleRatio."}
  - interval: 1m
    input_series:
      - {series: 'yr_agent_key_slots_lost_total{job="yr",instance="a"}', values: 0x10 600x30}
      - {series: 'yr_agent_key_values_lost_total{job="yr",instance="a"}', values: 0x40}
    alert_rule_test:
      - {alertname: YrKeysLost, eval_time: 10m}
      - alertname: YrKeysLost
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, job: yr}
            exp_annotations: {summary: "Keys or values that were only in memory were lost with their nodes. See `yr health`."}
  - interval: 1m
    input_series:
      - {series: 'yr_agent_key_slots_lost_total{job="yr",instance="a"}', values: 0x40}
      - {series: 'yr_agent_key_values_lost_total{job="yr",instance="a"}', values: 0x10 1x30}
    alert_rule_test:
      - {alertname: YrKeysLost, eval_time: 10m}
      - alertname: YrKeysLost
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, job: yr}
            exp_annotations: {summary: "Keys or values that were only in memory were lost with their nodes. See `yr health`."}
  - interval: 1m
    input_series:
      - {series: 'yr_node_reachable{instance="a"}', values: 1x10 0x30}
    alert_rule_test:
      - {alertname: YrNodeUnreachable, eval_time: 10m}
      - alertname: YrNodeUnreachable
        eval_time: 35m
        exp_alerts:
          - exp_labels: {severity: critical, instance: a}
            exp_annotations: {summary: "The leader cannot connect to a. See `yr doctor` there."}
  - interval: 1m
    input_series:
      - {series: 'yr_disk_free_bytes{instance="a"}', values: 600x10 400x30}
      - {series: 'yr_disk_reserve_bytes{instance="a"}', values: 500x40}
    alert_rule_test:
      - {alertname: YrDiskFull, eval_time: 10m}
      - alertname: YrDiskFull
        eval_time: 35m
        exp_alerts:
          - exp_labels: {severity: critical, instance: a}
            exp_annotations: {summary: "The disk of a is full, and writes are refused. See `yr status`."}
  - interval: 1m
    input_series:
      - {series: 'yr_disk_free_bytes{instance="a"}', values: 90000x10 88000-2000x30}
      - {series: 'yr_disk_reserve_bytes{instance="a"}', values: 500x40}
    alert_rule_test:
      - {alertname: YrDiskFillingUp, eval_time: 10m}
      - alertname: YrDiskFillingUp
        eval_time: 35m
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations: {summary: "The disk of a is almost full, or will be within 4 hours. See `yr status`."}
  - interval: 1m
    input_series:
      - {series: 'yr_disk_used_bytes{instance="a",kind="records"}', values: 40x10 60x30}
      - {series: 'yr_disk_size_bytes{instance="a"}', values: 100x40}
    alert_rule_test:
      - {alertname: YrRecordsLarge, eval_time: 10m}
      - alertname: YrRecordsLarge
        eval_time: 35m
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations: {summary: "The records take over half of the disk of a. See `yr status`."}
  - interval: 1m
    input_series:
      - {series: 'yr_counter_used_ratio{instance="a",counter="node_tags"}', values: 0.7x10 0.9x30}
    alert_rule_test:
      - {alertname: YrCounterNearLimit, eval_time: 10m}
      - alertname: YrCounterNearLimit
        eval_time: 35m
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, counter: node_tags}
            exp_annotations: {summary: "The counter node_tags is 80% used. Run `yr doctor` on a."}
  - interval: 1m
    input_series:
      - {series: 'yr_records_bytes{instance="a",tenant="a",kind="keys"}', values: 10x10 45x30}
      - {series: 'yr_records_bytes{instance="a",tenant="a",kind="tasks"}', values: 50x40}
      - {series: 'yr_records_quota_bytes{instance="a",tenant="a"}', values: 100x40}
    alert_rule_test:
      - {alertname: YrStorageQuota, eval_time: 10m}
      - alertname: YrStorageQuota
        eval_time: 35m
        exp_alerts:
          - exp_labels: {severity: warning, tenant: a}
            exp_annotations: {summary: "Tenant a uses over 90% of its quota of stored bytes. See `yr status`."}
  - interval: 1m
    input_series:
      - {series: 'yr_disk_stalled{instance="a"}', values: 0x10 1x30}
    alert_rule_test:
      - {alertname: YrDiskStalled, eval_time: 10m}
      - alertname: YrDiskStalled
        eval_time: 35m
        exp_alerts:
          - exp_labels: {severity: critical, instance: a}
            exp_annotations: {summary: "The disk of master a does not finish its writes. See `yr doctor` there."}
  - interval: 1m
    input_series:
      - {series: 'yr_records_sync_duration_seconds_sum{instance="a"}', values: 0+1x10 60+50x30}
      - {series: 'yr_records_sync_duration_seconds_count{instance="a"}', values: 0+100x41}
    alert_rule_test:
      - {alertname: YrSlowSyncs, eval_time: 10m}
      - alertname: YrSlowSyncs
        eval_time: 35m
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations: {summary: "A sync of the records on a takes over 100 ms on average. Check its disk."}
  - interval: 1m
    input_series:
      - {series: 'yr_cluster_unreachable_nodes{job="yr",instance="a"}', values: 0x10 2x30}
    alert_rule_test:
      - {alertname: YrNodesSilent, eval_time: 10m}
      - alertname: YrNodesSilent
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: yr}
            exp_annotations: {summary: "A node sends no heartbeats. See `yr nodes`, and `yr give-up` if it is switched off for good."}
  - interval: 1m
    input_series:
      - {series: 'yr_key_slots_offline{job="yr",instance="a"}', values: 0x10 2x30}
    alert_rule_test:
      - {alertname: YrKeysOffline, eval_time: 10m}
      - alertname: YrKeysOffline
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, job: yr}
            exp_annotations: {summary: "Keys are unavailable, because all their nodes are unreachable. See `yr health`."}
  - interval: 1m
    input_series:
      - {series: 'yr_agent_key_values_awaiting_holder{job="yr",instance="a"}', values: 0x10 2x30}
    alert_rule_test:
      - {alertname: YrSecondHolderMissing, eval_time: 10m}
      - alertname: YrSecondHolderMissing
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: yr}
            exp_annotations: {summary: "Large values wait for a new second holder. Add a node, or free shared memory."}
