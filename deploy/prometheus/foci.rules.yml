# Alerts on Foci, for Prometheus: name this file under rule_files. They suppose that the
# scrape job is called foci. severity page: somebody should get up; ticket: tomorrow.
# docs/operations/monitoring.md says what to do about each.
groups:
  - name: foci
    rules:
      - alert: FociNodeDown
        expr: up{job="foci"} == 0
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} does not answer. Writes go on while a majority of the groups does."
      - alert: FociPeerUnreachable
        expr: count by (peer) (foci_mesh_link_state == 3) >= 2
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} nodes cannot reach {{ $labels.peer }}."
      - alert: FociNotVoting
        expr: foci_node_voting == 0
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} takes no part in reads and writes. Its clock may be wrong: see foci nodes."
      - alert: FociClockOff
        expr: abs(foci_node_clock_off_seconds) > 1
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "The clock of {{ $labels.instance }} is {{ $value | humanizeDuration }} off. From 60 s on the node does not vote."
      - alert: FociDiskHung
        expr: foci_backend_disk_hung == 1 or foci_node_dir_hung == 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "A disk on {{ $labels.instance }} does not respond: see foci doctor."
      - alert: FociBackendNotReady
        expr: foci_backend_not_ready == 1 unless foci_backend_disk_hung == 1
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "A backend of group {{ $labels.group }} on {{ $labels.instance }} serves nothing: see foci nodes."
      - alert: FociBackendReadOnly
        expr: foci_backend_read_only == 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "A backend of group {{ $labels.group }} on {{ $labels.instance }} takes no writes: its disk is full or has failed."
      - alert: FociDiskFillsUp
        expr: |
          foci_backend_disk_free_bytes / (foci_backend_disk_free_bytes + foci_backend_log_bytes) < 0.1
            or predict_linear(foci_backend_disk_free_bytes[6h], 2 * 86400) < 0
        for: 30m
        labels: {severity: ticket}
        annotations:
          summary: "The disk of a backend of group {{ $labels.group }} on {{ $labels.instance }} is nearly full, or will be in two days."
      - alert: FociCertificateEnds
        expr: foci_certificate_end_seconds - time() < 7 * 86400
        for: 10m
        labels: {severity: page}
        annotations:
          summary: "The certificate of {{ $labels.instance }} ends in {{ $value | humanizeDuration }}, and was not renewed."
      - alert: FociOpenFiles
        expr: process_open_fds{job="foci"} / process_max_fds{job="foci"} > 0.8
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanizePercentage }} of the files and connections open that it may."
      - alert: FociDamagedRecords
        expr: foci_backend_damaged_records > 0 or foci_backend_index_wrong == 1
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "A disk on {{ $labels.instance }} returns wrong bytes, and other replicas have not repaired them in an hour."
      - alert: FociSlowDisk
        expr: histogram_quantile(0.99, sum by (le, instance, backend) (rate(foci_backend_fsync_seconds_bucket[10m]))) > 0.3
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "A disk on {{ $labels.instance }} takes {{ $value | humanizeDuration }} to sync one write in a hundred."
      - alert: FociReplicasDiffer
        expr: (time() - foci_replicas_equal_seconds > 3600) and on (instance) (foci_node_uptime_seconds > 3600)
        for: 30m
        labels: {severity: ticket}
        annotations:
          summary: "Replicas on {{ $labels.instance }} have not been equal to those of another group for over an hour: see foci repair."
      - alert: FociBusy
        expr: sum by (instance) (rate(foci_mesh_served_seconds_count{result="busy"}[5m])) > 1
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} refuses {{ $value | humanize }} requests a second, because a limit is reached."
      - alert: FociPathUnhealthy
        expr: foci_mesh_path_healthy == 0 and on (instance, peer) (foci_mesh_link_state == 1)
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} reaches {{ $labels.peer }}, but not by route table {{ $labels.table }}: a network is lost, and another stands in."
      - alert: FociLayoutsDiffer
        expr: max(foci_layout_epoch) != min(foci_layout_epoch)
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "Nodes work by different layouts: one of them does not hear the others."
      - alert: FociVersionsDiffer
        expr: count(count by (version) (foci_build_info)) > 1
        for: 1d
        labels: {severity: ticket}
        annotations:
          summary: "Nodes have run different versions for a day: an upgrade was not finished."
