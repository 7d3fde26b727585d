# Tests for the alert rules. Run them with: promtool test rules foci.rules.test.yml
rule_files: [foci.rules.yml]
evaluation_interval: 1m
tests:
  - name: nothing is wrong
    interval: 1m
    input_series:
      - {series: 'up{job="foci", instance="a"}', values: '1x120'}
      - {series: 'foci_node_voting{instance="a"}', values: '1x120'}
      - {series: 'foci_node_clock_off_seconds{instance="a"}', values: '0.2x120'}
      - {series: 'foci_backend_read_only{instance="a", disk="d1", group="1"}', values: '0x120'}
      - {series: 'foci_backend_disk_free_bytes{instance="a", disk="d1", group="1"}', values: '900x120'}
      - {series: 'foci_backend_disk_log_bytes{instance="a", disk="d1", group="1"}', values: '100x120'}
      - {series: 'foci_certificate_end_seconds{instance="a"}', values: '2000000x120'}
      - {series: 'foci_mesh_link_state{instance="a", peer="b"}', values: '1x120'}
      - {series: 'foci_mesh_path_healthy{instance="a", peer="b", table="0"}', values: '1x120'}
    alert_rule_test:
      - {alertname: FociNodeDown, eval_time: 1h}
      - {alertname: FociNotVoting, eval_time: 1h}
      - {alertname: FociClockOff, eval_time: 1h}
      - {alertname: FociBackendReadOnly, eval_time: 1h}
      - {alertname: FociDiskFillsUp, eval_time: 1h}
      - {alertname: FociCertificateEnds, eval_time: 1h}
      - {alertname: FociPeerUnreachable, eval_time: 1h}
      - {alertname: FociPathUnhealthy, eval_time: 1h}
  - name: a node down, a disk full, a certificate about to end, a clock wrong
    interval: 1m
    input_series:
      - {series: 'up{job="foci", instance="a"}', values: '1x10 0x110'}
      - {series: 'foci_backend_read_only{instance="b", disk="d1", group="2"}', values: '0x10 1x110'}
      - {series: 'foci_certificate_end_seconds{instance="b"}', values: '500000x120'}
      - {series: 'foci_node_voting{instance="c"}', values: '1x10 0x110'}
      - {series: 'foci_node_clock_off_seconds{instance="c"}', values: '0x5 -5x115'}
    alert_rule_test:
      - eval_time: 20m
        alertname: FociNodeDown
        exp_alerts:
          - exp_labels: {severity: page, job: foci, instance: a}
            exp_annotations: {summary: "a is not responding. Writes continue as long as a majority of the replicas is available."}
      - eval_time: 20m
        alertname: FociBackendReadOnly
        exp_alerts:
          - exp_labels: {severity: page, instance: b, disk: d1}
            exp_annotations: {summary: "Disk d1 on b is read-only because it is full or has failed."}
      - eval_time: 20m
        alertname: FociCertificateEnds
        exp_alerts:
          - exp_labels: {severity: page, instance: b}
            exp_annotations: {summary: "The certificate of b expires in 5d 18h 33m 20s and has not been renewed."}
      - eval_time: 20m
        alertname: FociClockOff
        exp_alerts:
          - exp_labels: {severity: ticket, instance: c}
            exp_annotations: {summary: "The clock of c is 5s off. A node whose clock is more than 60 s off drops out of quorum. Check its time synchronization."}
      - eval_time: 20m
        alertname: FociNotVoting
        exp_alerts:
          - exp_labels: {severity: page, instance: c}
            exp_annotations: {summary: "c is out of quorum for reads and writes. Its clock may be wrong: run foci node ls."}
  - name: only a change of groups that stays stuck raises an alert
    interval: 1m
    input_series:
      - {series: 'foci_backend_group_change_stuck{instance="a", disk="d1"}', values: '1x20'}
      - {series: 'foci_backend_group_change_stuck{instance="b", disk="d1"}', values: '0x15 1x5'}
    alert_rule_test:
      - eval_time: 20m
        alertname: FociGroupChangeStuck
        exp_alerts:
          - exp_labels: {severity: ticket, instance: a, disk: d1}
            exp_annotations: {summary: "A change of groups is stuck on disk d1 on a. Run foci doctor."}
  - name: a hung disk raises one alert, which ends when the disk recovers
    interval: 1m
    input_series:
      - {series: 'foci_backend_disk_hung{instance="a", disk="d1", group="1"}', values: '0x10 1x20 0x30'}
      - {series: 'foci_backend_not_ready{instance="a", disk="d1", group="1"}', values: '0x10 1x20 0x30'}
    alert_rule_test:
      - eval_time: 20m
        alertname: FociDiskHung
        exp_alerts:
          - exp_labels: {severity: page, instance: a, disk: d1}
            exp_annotations: {summary: "Disk d1 on a is not responding. Run foci doctor."}
      - {alertname: FociBackendNotReady, eval_time: 20m}
      - {alertname: FociDiskHung, eval_time: 40m}
  - name: a scrub that is slightly late, and a scrub that stays late
    interval: 1m
    input_series:
      - {series: 'foci_backend_scrub_late{instance="a", disk="d1", group="1"}', values: '1x30 0x90'}
      - {series: 'foci_backend_scrub_late{instance="b", disk="d1", group="2"}', values: '1x120'}
    alert_rule_test:
      - {alertname: FociScrubLate, eval_time: 20m}
      - eval_time: 70m
        alertname: FociScrubLate
        exp_alerts:
          - exp_labels: {severity: ticket, instance: b, disk: d1}
            exp_annotations: {summary: "The scrub of disk d1 on b does not finish within its period, so damage may stay unnoticed. Run foci doctor."}
  - name: shards that are rebuilt in time, and shards that cannot be rebuilt
    interval: 1m
    input_series:
      - {series: 'foci_backend_missing_shards{instance="a", disk="d1", group="1"}', values: '500x30 0x90'}
      - {series: 'foci_backend_lost_records{instance="a", disk="d1", group="1"}', values: '0x120'}
      - {series: 'foci_backend_missing_shards{instance="b", disk="d1", group="2"}', values: '3x120'}
      - {series: 'foci_backend_lost_records{instance="b", disk="d1", group="2"}', values: '3x120'}
    alert_rule_test:
      - {alertname: FociMissingShards, eval_time: 20m}
      - eval_time: 70m
        alertname: FociMissingShards
        exp_alerts:
          - exp_labels: {severity: ticket, instance: b, disk: d1}
            exp_annotations: {summary: "Disk d1 on b has lacked shards for an hour, so some objects survive fewer failures. Run foci doctor."}
      - eval_time: 10m
        alertname: FociLostRecords
        exp_alerts:
          - exp_labels: {severity: page, instance: b, disk: d1}
            exp_annotations: {summary: "Disk d1 on b cannot decode some records, because too few shards are reachable. Run foci bucket check."}
  - name: a full disk with three backends raises one alert, which keeps the target labels
    interval: 1m
    input_series:
      - {series: 'foci_backend_read_only{job="foci", site="x", instance="a", disk="d1", backend="b1", group="1"}', values: '1x60'}
      - {series: 'foci_backend_read_only{job="foci", site="x", instance="a", disk="d1", backend="b2", group="2"}', values: '1x60'}
      - {series: 'foci_backend_read_only{job="foci", site="x", instance="a", disk="d1", backend="b3", group="3"}', values: '1x60'}
      - {series: 'foci_backend_disk_free_bytes{job="foci", site="x", instance="a", disk="d1", backend="b1", group="1"}', values: '5x60'}
      - {series: 'foci_backend_disk_free_bytes{job="foci", site="x", instance="a", disk="d1", backend="b2", group="2"}', values: '5x60'}
      - {series: 'foci_backend_disk_free_bytes{job="foci", site="x", instance="a", disk="d1", backend="b3", group="3"}', values: '5x60'}
      - {series: 'foci_backend_disk_log_bytes{job="foci", site="x", instance="a", disk="d1", backend="b1", group="1"}', values: '95x60'}
      - {series: 'foci_backend_disk_log_bytes{job="foci", site="x", instance="a", disk="d1", backend="b2", group="2"}', values: '95x60'}
      - {series: 'foci_backend_disk_log_bytes{job="foci", site="x", instance="a", disk="d1", backend="b3", group="3"}', values: '95x60'}
      - {series: 'foci_backend_read_only{job="foci", site="x", instance="a", disk="d2", backend="b4", group="4"}', values: '1x60'}
      - {series: 'foci_backend_read_only{job="foci", site="x", instance="a", disk="d3", backend="b5", group="5"}', values: '0x60'}
    alert_rule_test:
      - eval_time: 40m
        alertname: FociBackendReadOnly
        exp_alerts:
          - exp_labels: {severity: page, job: foci, site: x, instance: a, disk: d1}
            exp_annotations: {summary: "Disk d1 on a is read-only because it is full or has failed."}
          - exp_labels: {severity: page, job: foci, site: x, instance: a, disk: d2}
            exp_annotations: {summary: "Disk d2 on a is read-only because it is full or has failed."}
      - eval_time: 40m
        alertname: FociDiskFillsUp
        exp_alerts:
          - exp_labels: {severity: ticket, job: foci, site: x, instance: a, disk: d1}
            exp_annotations: {summary: "Disk d1 on a is nearly full, or is predicted to fill up within two days."}
  - name: every other problem of the backends of a disk raises one alert
    interval: 1m
    input_series:
      - {series: 'foci_backend_not_ready{instance="a", disk="d1", backend="b1", group="1"}', values: '1x100'}
      - {series: 'foci_backend_not_ready{instance="a", disk="d1", backend="b2", group="2"}', values: '1x100'}
      - {series: 'foci_backend_damaged_records{instance="a", disk="d1", backend="b1", group="1"}', values: '1x100'}
      - {series: 'foci_backend_damaged_records{instance="a", disk="d1", backend="b2", group="2"}', values: '1x100'}
      - {series: 'foci_backend_scrub_late{instance="a", disk="d1", backend="b1", group="1"}', values: '1x100'}
      - {series: 'foci_backend_scrub_late{instance="a", disk="d1", backend="b2", group="2"}', values: '1x100'}
      - {series: 'foci_backend_missing_shards{instance="a", disk="d1", backend="b1", group="1"}', values: '1x100'}
      - {series: 'foci_backend_missing_shards{instance="a", disk="d1", backend="b2", group="2"}', values: '1x100'}
      - {series: 'foci_backend_lost_records{instance="a", disk="d1", backend="b1", group="1"}', values: '1x100'}
      - {series: 'foci_backend_lost_records{instance="a", disk="d1", backend="b2", group="2"}', values: '1x100'}
      - {series: 'foci_backend_group_change_stuck{instance="a", disk="d1", backend="b1", group="1"}', values: '1x100'}
      - {series: 'foci_backend_group_change_stuck{instance="a", disk="d1", backend="b2", group="2"}', values: '1x100'}
      - {series: 'foci_backend_index_wrong{instance="a", disk="d1", backend="b3", group="3"}', values: '1x100'}
      - {series: 'foci_backend_fsync_seconds_bucket{instance="a", disk="d1", backend="b1", group="1", le="0.5"}', values: '0x100'}
      - {series: 'foci_backend_fsync_seconds_bucket{instance="a", disk="d1", backend="b1", group="1", le="1"}', values: '0+60x100'}
      - {series: 'foci_backend_fsync_seconds_bucket{instance="a", disk="d1", backend="b1", group="1", le="+Inf"}', values: '0+60x100'}
      - {series: 'foci_backend_fsync_seconds_bucket{instance="a", disk="d1", backend="b2", group="2", le="0.5"}', values: '0x100'}
      - {series: 'foci_backend_fsync_seconds_bucket{instance="a", disk="d1", backend="b2", group="2", le="1"}', values: '0+60x100'}
      - {series: 'foci_backend_fsync_seconds_bucket{instance="a", disk="d1", backend="b2", group="2", le="+Inf"}', values: '0+60x100'}
      - {series: 'foci_replicas_equal_seconds{instance="a", disk="d1", backend="b1", with="b8"}', values: '0x100'}
      - {series: 'foci_replicas_equal_seconds{instance="a", disk="d1", backend="b1", with="b9"}', values: '0x100'}
      - {series: 'foci_replicas_equal_seconds{instance="a", disk="d1", backend="b2", with="b9"}', values: '0x100'}
      - {series: 'foci_node_uptime_seconds{instance="a"}', values: '0+60x100'}
    alert_rule_test:
      - eval_time: 100m
        alertname: FociBackendNotReady
        exp_alerts:
          - exp_labels: {severity: page, instance: a, disk: d1}
            exp_annotations: {summary: "Disk d1 on a is not ready to serve requests. Run foci node ls to see why."}
      - eval_time: 100m
        alertname: FociDamagedRecords
        exp_alerts:
          - exp_labels: {severity: ticket, instance: a, disk: d1}
            exp_annotations: {summary: "Disk d1 on a has corrupt data that has not been repaired from other replicas within an hour."}
      - eval_time: 100m
        alertname: FociScrubLate
        exp_alerts:
          - exp_labels: {severity: ticket, instance: a, disk: d1}
            exp_annotations: {summary: "The scrub of disk d1 on a does not finish within its period, so damage may stay unnoticed. Run foci doctor."}
      - eval_time: 100m
        alertname: FociMissingShards
        exp_alerts:
          - exp_labels: {severity: ticket, instance: a, disk: d1}
            exp_annotations: {summary: "Disk d1 on a has lacked shards for an hour, so some objects survive fewer failures. Run foci doctor."}
      - eval_time: 100m
        alertname: FociLostRecords
        exp_alerts:
          - exp_labels: {severity: page, instance: a, disk: d1}
            exp_annotations: {summary: "Disk d1 on a cannot decode some records, because too few shards are reachable. Run foci bucket check."}
      - eval_time: 100m
        alertname: FociGroupChangeStuck
        exp_alerts:
          - exp_labels: {severity: ticket, instance: a, disk: d1}
            exp_annotations: {summary: "A change of groups is stuck on disk d1 on a. Run foci doctor."}
      - eval_time: 100m
        alertname: FociSlowDisk
        exp_alerts:
          - exp_labels: {severity: ticket, instance: a, disk: d1}
            exp_annotations: {summary: "Disk d1 on a is slow: its p99 fsync latency is 995ms."}
      - eval_time: 100m
        alertname: FociReplicasDiffer
        exp_alerts:
          - exp_labels: {severity: ticket, instance: a, disk: d1}
            exp_annotations: {summary: "Replicas on disk d1 on a have been out of sync with other replicas for over an hour. See foci repair."}
  - name: a hung disk raises no second alert for a backend that is only not ready
    interval: 1m
    input_series:
      - {series: 'foci_backend_disk_hung{instance="a", disk="d1", backend="b1", group="1"}', values: '1x20'}
      - {series: 'foci_backend_disk_hung{instance="a", disk="d1", backend="b2", group="2"}', values: '1x20'}
      - {series: 'foci_backend_disk_hung{instance="a", disk="d1", backend="b3", group="3"}', values: '0x20'}
      - {series: 'foci_backend_not_ready{instance="a", disk="d1", backend="b1", group="1"}', values: '1x20'}
      - {series: 'foci_backend_not_ready{instance="a", disk="d1", backend="b2", group="2"}', values: '1x20'}
      - {series: 'foci_backend_not_ready{instance="a", disk="d1", backend="b3", group="3"}', values: '1x20'}
    alert_rule_test:
      - eval_time: 20m
        alertname: FociDiskHung
        exp_alerts:
          - exp_labels: {severity: page, instance: a, disk: d1}
            exp_annotations: {summary: "Disk d1 on a is not responding. Run foci doctor."}
      - {alertname: FociBackendNotReady, eval_time: 20m}
  - name: each problem of a backup schedule raises one alert for all nodes
    interval: 1m
    input_series:
      - {series: 'foci_backup_late{instance="a", name="daily"}', values: '0x10 1x90'}
      - {series: 'foci_backup_late{instance="b", name="daily"}', values: '0x10 1x90'}
      - {series: 'foci_backup_late{instance="a", name="hourly"}', values: '0x100'}
      - {series: 'foci_backup_incomplete{instance="a", name="hourly"}', values: '1x100'}
      - {series: 'foci_backup_damaged{instance="a", name="hourly"}', values: '1x100'}
      - {series: 'foci_backup_failing{instance="a", name="daily"}', values: '1x100'}
    alert_rule_test:
      - {alertname: FociBackupLate, eval_time: 12m}
      - {alertname: FociBackupFailing, eval_time: 30m}
      - eval_time: 70m
        alertname: FociBackupLate
        exp_alerts:
          - exp_labels: {severity: ticket, name: daily}
            exp_annotations: {summary: "The backup of schedule daily is late. Run foci doctor."}
      - eval_time: 70m
        alertname: FociBackupIncomplete
        exp_alerts:
          - exp_labels: {severity: ticket, name: hourly}
            exp_annotations: {summary: "The newest backup of schedule hourly lacks data. Run foci doctor."}
      - eval_time: 70m
        alertname: FociBackupDamaged
        exp_alerts:
          - exp_labels: {severity: ticket, name: hourly}
            exp_annotations: {summary: "Schedule hourly has damaged backups. Run foci doctor."}
      - eval_time: 70m
        alertname: FociBackupFailing
        exp_alerts:
          - exp_labels: {severity: ticket, name: daily}
            exp_annotations: {summary: "The runs of backup schedule daily are failing. Run foci doctor."}
  - name: a lasting finding raises one alert for all keepers
    interval: 1m
    input_series:
      - {series: 'foci_findings{instance="a", kind="certificate"}', values: '1x70'}
      - {series: 'foci_findings{instance="b", kind="certificate"}', values: '1x70'}
      - {series: 'foci_findings{instance="a", kind="outage"}', values: '0x70'}
    alert_rule_test:
      - {alertname: FociFindings, eval_time: 30m}
      - eval_time: 70m
        alertname: FociFindings
        exp_alerts:
          - exp_labels: {severity: ticket, kind: certificate}
            exp_annotations: {summary: "The cluster has had a finding of the kind certificate for an hour. Run foci doctor."}
  - name: a stuck job raises one alert for all nodes, and a paused job raises one after six hours
    interval: 1m
    input_series:
      - {series: 'foci_job_stuck{instance="a", name="photos"}', values: '0x10 1x490'}
      - {series: 'foci_job_stuck{instance="b", name="photos"}', values: '0x10 1x490'}
      - {series: 'foci_job_lag_seconds{instance="a", name="photos"}', values: '0+60x500'}
      - {series: 'foci_job_interval_seconds{instance="a", name="photos"}', values: '0x500'}
      - {series: 'foci_job_stuck{instance="a", name="paused"}', values: '0x500'}
      - {series: 'foci_job_lag_seconds{instance="a", name="paused"}', values: '0+60x500'}
      - {series: 'foci_job_interval_seconds{instance="a", name="paused"}', values: '0x500'}
      - {series: 'foci_job_lag_seconds{instance="a", name="daily"}', values: '0+60x500'}
      - {series: 'foci_job_interval_seconds{instance="a", name="daily"}', values: '86400x500'}
      - {series: 'foci_jobs_readable{instance="a"}', values: '1x30 0x30'}
      - {series: 'foci_jobs_readable{instance="b"}', values: '0x60'}
    alert_rule_test:
      - {alertname: FociJobStuck, eval_time: 12m}
      - eval_time: 20m
        alertname: FociJobStuck
        exp_alerts:
          - exp_labels: {severity: ticket, name: photos}
            exp_annotations: {summary: "The mirror or notification rule photos is stuck. Run foci jobs show."}
      - {alertname: FociJobBehind, eval_time: 5h}
      - eval_time: 7h
        alertname: FociJobBehind
        exp_alerts:
          - exp_labels: {severity: ticket, name: paused}
            exp_annotations: {summary: "The mirror or notification rule paused is over six hours behind. Run foci jobs show."}
      - {alertname: FociJobsUnknown, eval_time: 30m}
      - eval_time: 50m
        alertname: FociJobsUnknown
        exp_alerts:
          - exp_labels: {severity: ticket}
            exp_annotations: {summary: "No node can read the status of mirrors and notification rules. Run foci jobs."}
  - interval: 1m
    input_series:
      - {series: 'foci_healing_waits{instance="a", reason="delay"}', values: '1x30 0x30'}
      - {series: 'foci_healing_waits{instance="a", reason="no-room"}', values: '0x30 1x30'}
    alert_rule_test:
      - {alertname: FociHealingBlocked, eval_time: 30m}
      - eval_time: 50m
        alertname: FociHealingBlocked
        exp_alerts:
          - exp_labels: {severity: ticket}
            exp_annotations: {summary: "Automatic healing cannot rebuild a failed disk or node. Run foci healing."}
