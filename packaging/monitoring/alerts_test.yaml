# For `promtool test rules`. Each case has a sick relay and one that is well. After an hour exactly
# one alert fires, for the sick one.
rule_files: [alerts.yaml]
tests:
  - interval: 1m
    input_series:
      - {series: 'up{job="blindpost",instance="sick"}', values: 0x60}
      - {series: 'up{job="blindpost",instance="well"}', values: 1x60}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="BlindpostDown",instance="sick"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'blindpost_database_used_bytes{instance="sick"}', values: 71x60}
      - {series: 'blindpost_database_used_bytes{instance="well"}', values: 69x60}
      - {series: 'blindpost_database_usable_bytes{instance="sick"}', values: 100x60}
      - {series: 'blindpost_database_usable_bytes{instance="well"}', values: 100x60}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="BlindpostDatabaseNearlyFull",instance="sick"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'blindpost_disk_free_bytes{instance="sick"}', values: 250000000x60}
      - {series: 'blindpost_disk_free_bytes{instance="well"}', values: 350000000x60}
      - {series: 'blindpost_database_size_bytes{instance="sick"}', values: 200000000x60}
      - {series: 'blindpost_database_size_bytes{instance="well"}', values: 200000000x60}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="BlindpostDiskNearlyFull",instance="sick"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'blindpost_certificate_remaining_seconds{instance="sick"}', values: 600000x60}
      - {series: 'blindpost_certificate_remaining_seconds{instance="well"}', values: 610000x60}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="BlindpostCertificateEnds",instance="sick"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'blindpost_certificates_missing{instance="sick"}', values: 1x60}
      - {series: 'blindpost_certificates_missing{instance="starting"}', values: 0x55 1x4}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="BlindpostCertificateMissing",instance="sick"}', value: 1}]
  - interval: 1m
    input_series:
      # Six-day certificates with one day and two days left, and one of a year with a month left.
      - {series: 'blindpost_certificate_remaining_seconds{instance="sick"}', values: 86400x60}
      - {series: 'blindpost_certificate_remaining_ratio{instance="sick"}', values: 0.17x60}
      - {series: 'blindpost_certificate_remaining_seconds{instance="well"}', values: 172800x60}
      - {series: 'blindpost_certificate_remaining_ratio{instance="well"}', values: 0.33x60}
      - {series: 'blindpost_certificate_remaining_seconds{instance="long"}', values: 2592000x60}
      - {series: 'blindpost_certificate_remaining_ratio{instance="long"}', values: 0.08x60}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="BlindpostCertificateEnds",instance="sick"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'process_open_fds{instance="sick"}', values: 81x60}
      - {series: 'process_open_fds{instance="well"}', values: 79x60}
      - {series: 'process_max_fds{instance="sick"}', values: 100x60}
      - {series: 'process_max_fds{instance="well"}', values: 100x60}
      - {series: 'blindpost_build_info{instance="sick"}', values: 1x60}
      - {series: 'blindpost_build_info{instance="well"}', values: 1x60}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="BlindpostFewFilesLeft",instance="sick"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'blindpost_oldest_waiting_message_seconds{instance="sick"}', values: 440000x60}
      - {series: 'blindpost_oldest_waiting_message_seconds{instance="well"}', values: 430000x60}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="BlindpostMessageWaitsLong",instance="sick"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'blindpost_handler_errors_total{event="frame",instance="sick"}', values: 1x50 2x9}
      - {series: 'blindpost_handler_errors_total{event="frame",instance="well"}', values: 1x60}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="BlindpostHandlersFail",instance="sick"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'blindpost_handler_panics_total{instance="sick"}', values: _x50 1x10}
      - {series: 'blindpost_handler_panics_total{instance="well"}', values: 1x60}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="BlindpostPanics",instance="sick"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'blindpost_jobs_dead_total{instance="sick"}', values: _x50 1x10}
      - {series: 'blindpost_jobs_dead_total{instance="well"}', values: 1x60}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="BlindpostJobsDie",instance="sick"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'blindpost_pushes_total{result="refused",instance="sick"}', values: 0+3x60}
      - {series: 'blindpost_pushes_total{result="refused",instance="well"}', values: 0+2x60}
      - {series: 'blindpost_pushes_total{result="ok",instance="sick"}', values: 0+7x60}
      - {series: 'blindpost_pushes_total{result="ok",instance="well"}', values: 0+8x60}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="BlindpostPushesFail",instance="sick"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'blindpost_pushes_total{result="invalid",instance="sick"}', values: 0+3x60}
      - {series: 'blindpost_pushes_total{result="ok",instance="sick"}', values: 0+7x60}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="BlindpostPushesFail",instance="sick"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'blindpost_table_operation_seconds_bucket{access="write",le="0.5",instance="sick"}', values: 0+8x60}
      - {series: 'blindpost_table_operation_seconds_bucket{access="write",le="0.5",instance="well"}', values: 0+10x60}
      - {series: 'blindpost_table_operation_seconds_bucket{access="write",le="2.5",instance="sick"}', values: 0+10x60}
      - {series: 'blindpost_table_operation_seconds_bucket{access="write",le="2.5",instance="well"}', values: 0+10x60}
      - {series: 'blindpost_table_operation_seconds_bucket{access="write",le="+Inf",instance="sick"}', values: 0+10x60}
      - {series: 'blindpost_table_operation_seconds_bucket{access="write",le="+Inf",instance="well"}', values: 0+10x60}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="BlindpostDiskIsSlow",instance="sick"}', value: 1}]
  # A relay that has just started has these counters at 0.
  - interval: 1m
    input_series:
      - {series: 'blindpost_handler_errors_total{event="frame",instance="well"}', values: _x50 0x10}
      - {series: 'blindpost_handler_panics_total{event="front",instance="well"}', values: _x50 0x10}
      - {series: 'blindpost_jobs_dead_total{kind="push",instance="well"}', values: _x50 0x10}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 1h
        exp_samples: []
