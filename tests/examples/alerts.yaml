# Cases for `promtool test rules`: a member and a reader give metrics, and the member ends after 20 minutes.
rule_files: [../../examples/monitoring/alerts.yaml]
tests:
  - interval: 1m
    input_series:
      - {series: 'quorumfs_info{instance="m",cluster="c",member="1"}', values: 1x20 stale}
      - {series: 'quorumfs_is_reader{instance="m",member="1"}', values: 0x20 stale}
      - {series: 'quorumfs_readers_known{instance="m",member="1"}', values: 2x20 stale}
      - {series: 'quorumfs_readers_fed{instance="m",member="1"}', values: 2x7 1x12 stale}
      - {series: 'quorumfs_readers_lag_entries{instance="m",member="1"}', values: 0x7 5000x12 stale}
      - {series: 'quorumfs_info{instance="r",cluster="c",member="4"}', values: 1x40}
      - {series: 'quorumfs_is_reader{instance="r",member="4"}', values: 1x40}
      - {series: 'quorumfs_readers_known{instance="r",member="4"}', values: 2x40}
      - {series: 'quorumfs_readers_fed{instance="r",member="4"}', values: 0x40}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 7m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 19m
        exp_samples:
          - {labels: '{alertname="QuorumfsReadersAway"}', value: 1}
          - {labels: '{alertname="QuorumfsReadersLag"}', value: 1}
      - expr: count by (alertname, severity) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="QuorumfsGone",severity="critical"}', value: 1}
  # Of three clusters, one ends although its reader goes on, and one is restored with a new id.
  - interval: 1m
    input_series:
      - {series: 'quorumfs_info{instance="p",cluster="prod",member="1"}', values: 1x10 stale}
      - {series: 'quorumfs_info{instance="r",cluster="prod",member="4"}', values: 1x30}
      - {series: 'quorumfs_is_reader{instance="r",member="4"}', values: 1x30}
      - {series: 'quorumfs_info{instance="t",cluster="test",member="1"}', values: 1x30}
      - {series: 'quorumfs_info{instance="o",cluster="old",member="1"}', values: 1x10 stale}
      - {series: 'quorumfs_info{instance="o",cluster="new",member="1"}', values: _x12 1x18}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 9m, exp_samples: []}
      - expr: count by (alertname, cluster, severity) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="QuorumfsClusterGone",cluster="prod",severity="critical"}', value: 1}
  # The tokens of followers expire in 13 days, in 15 days, and never.
  - interval: 1m
    input_series:
      - {series: 'quorumfs_followers_token_end_timestamp_seconds{instance="a"}', values: 1123200x20}
      - {series: 'quorumfs_followers_token_end_timestamp_seconds{instance="b"}', values: 1296000x20}
      - {series: 'quorumfs_followers_token_end_timestamp_seconds{instance="c"}', values: 0x20}
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="QuorumfsFollowerToken",alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{instance="a"}', value: 1}
