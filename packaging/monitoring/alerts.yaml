# Alert rules for Prometheus. BlindpostDown expects the name "blindpost" for the scrape job.
# increase() misses an event before the first scrape: `> 0 unless ... offset` finds it.
groups:
  - name: blindpost
    rules:
      - alert: BlindpostDown
        expr: up{job="blindpost"} == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: The relay does not answer. Read its log.
      - alert: BlindpostDatabaseNearlyFull
        expr: blindpost_database_used_bytes / blindpost_database_usable_bytes > 0.7
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Nothing new begins from 80 % on. Raise --database-max.
      - alert: BlindpostDiskNearlyFull
        expr: blindpost_disk_free_bytes < blindpost_database_size_bytes + 100e6
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: Soon the disk has no room for a copy of the database. Free some.
      - alert: BlindpostCertificateEnds
        # Less than a week and less than a quarter of the lifetime is left. A relay that reports
        # no ratio is judged by the week alone.
        expr: |
          blindpost_certificate_remaining_seconds < 7 * 86400
          unless blindpost_certificate_remaining_ratio >= 0.25 < Inf
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: A certificate was not renewed in time and ends soon. The log says what to do.
      - alert: BlindpostCertificateMissing
        expr: blindpost_certificates_missing > 0
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: A domain has no certificate, so clients cannot connect to it. The log has the ACME authority's reason.
      - alert: BlindpostFewFilesLeft
        expr: |
          process_open_fds / process_max_fds > 0.8
          and on (job, instance) blindpost_build_info
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Each connection needs an open file. Raise LimitNOFILE.
      - alert: BlindpostMessageWaitsLong
        expr: blindpost_oldest_waiting_message_seconds > 5 * 86400
        for: 10m
        labels: {severity: info}
        annotations:
          summary: A message other than an alarm has waited for five days. `blindpost admin list` says where.
      - alert: BlindpostHandlersFail
        expr: |
          increase(blindpost_handler_errors_total{event!="job"}[15m]) > 0
          or (blindpost_handler_errors_total{event!="job"} > 0
            unless blindpost_handler_errors_total{event!="job"} offset 15m)
        labels: {severity: critical}
        annotations:
          summary: The relay fails to handle events. Read its log, and look at the disk.
      - alert: BlindpostPanics
        expr: |
          increase(blindpost_handler_panics_total[15m]) > 0
          or (blindpost_handler_panics_total > 0
            unless blindpost_handler_panics_total offset 15m)
        labels: {severity: critical}
        annotations:
          summary: A handler has panicked. Please report the line in the log.
      - alert: BlindpostJobsDie
        expr: |
          increase(blindpost_jobs_dead_total[15m]) > 0
          or (blindpost_jobs_dead_total > 0
            unless blindpost_jobs_dead_total offset 15m)
        labels: {severity: warning}
        annotations:
          summary: A job has failed its last attempt. Read the log.
      - alert: BlindpostPushesFail
        expr: |
          sum by (job, instance) (rate(blindpost_pushes_total{result=~"failed|refused|suspended|invalid"}[30m]))
          / sum by (job, instance) (rate(blindpost_pushes_total[30m])) > 0.25
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Phones are not woken. `blindpost push test` says why.
      - alert: BlindpostDiskIsSlow
        expr: |
          histogram_quantile(0.9, sum without (operation) (
            rate(blindpost_table_operation_seconds_bucket{access="write"}[10m]))) > 0.5
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: One write in ten takes over half a second. Look at the disk.
