# For promtool test rules: what raises an alert, and what doesn't.
rule_files: [ALERTS]
evaluation_interval: 15s
tests:
  - name: a volume that clients can't use is critical after a minute, a brick a warning after five
    interval: 15s
    input_series:
      - series: 'gd2raft_health_findings{job="gd2raft", instance="a", code="VOLUME_OFFLINE", severity="error"}'
        values: "1x40"
      - series: 'gd2raft_health_findings{job="gd2raft", instance="a", code="BRICK_OFFLINE", severity="warning"}'
        values: "2x40"
      - series: 'gd2raft_leader{job="gd2raft", instance="a"}'
        values: "1x40"
      - series: 'gd2raft_leader{job="gd2raft", instance="b"}'
        values: "0x40"
    alert_rule_test:
      - eval_time: 2m
        alertname: GlusterUnhealthy
        exp_alerts:
          - exp_labels: {severity: critical, job: gd2raft, code: VOLUME_OFFLINE}
            exp_annotations:
              summary: "VOLUME_OFFLINE: 1 found"
              description: "Run gd2 health for the details and the remedy."
      - eval_time: 2m
        alertname: GlusterAtRisk
        exp_alerts: []
      - eval_time: 6m
        alertname: GlusterAtRisk
        exp_alerts:
          - exp_labels: {severity: warning, job: gd2raft, code: BRICK_OFFLINE}
            exp_annotations:
              summary: "BRICK_OFFLINE: 2 found"
              description: "Run gd2 health for the details and the remedy."
      - eval_time: 6m
        alertname: GlusterNoLeader
        exp_alerts: []
  - name: nobody leads, and one peer is far behind
    interval: 15s
    input_series:
      - series: 'gd2raft_leader{job="gd2raft", instance="a"}'
        values: "0x40"
      - series: 'gd2raft_applied_index{job="gd2raft", instance="a"}'
        values: "5000x40"
      - series: 'gd2raft_applied_index{job="gd2raft", instance="b"}'
        values: "10x40"
    alert_rule_test:
      - eval_time: 1m
        alertname: GlusterNoLeader
        exp_alerts:
          - exp_labels: {severity: critical, job: gd2raft}
            exp_annotations:
              summary: "The pool has no leader, so configuration changes are refused"
              description: "File I/O is not affected. Start the daemons of the offline voters, which gd2 cluster status lists."
      - eval_time: 6m
        alertname: GlusterPeerLagsBehind
        exp_alerts:
          - exp_labels: {severity: warning, job: gd2raft, instance: b}
            exp_annotations:
              summary: "b lags behind the pool's state"
              description: "Its answers are out of date, and its bricks do not receive changes. Check the daemon's log."
  - name: of two daemons that are down, only the one in maintenance is silent, and only until the exit
    interval: 15s
    input_series:
      - {series: 'up{job="gd2raft", instance="a"}', values: "1 0x120"}
      - {series: 'up{job="gd2raft", instance="b"}', values: "1 0x80 1x40"}
      - {series: 'gd2raft_peer_info{job="gd2raft", instance="a", peer_id="id-a"}', values: "1 stale"}
      - {series: 'gd2raft_peer_info{job="gd2raft", instance="b", peer_id="id-b"}', values: "1 stale"}
      - {series: 'gd2raft_peer_maintenance{job="gd2raft", instance="c", peer_id="id-a"}', values: "1x80 stale"}
    alert_rule_test:
      - eval_time: 15m
        alertname: GlusterDaemonDown
        exp_alerts:
          - exp_labels: {severity: warning, job: gd2raft, instance: b}
            exp_annotations:
              summary: "gd2raft on b does not answer"
              description: "Its bricks may still be running. Start the daemon, or find out why the peer is unreachable."
      - eval_time: 25m
        alertname: GlusterDaemonDown
        exp_alerts:
          - exp_labels: {severity: warning, job: gd2raft, instance: a}
            exp_annotations:
              summary: "gd2raft on a does not answer"
              description: "Its bricks may still be running. Start the daemon, or find out why the peer is unreachable."

  - name: a volume counts each subvolume once, and a full brick or quota raises a warning
    interval: 1m
    input_series:
      - {series: 'gd2raft_volume_size_bytes{job="j", instance="a", volume="v", subvolume="0"}', values: "100x20"}
      - {series: 'gd2raft_volume_size_bytes{job="j", instance="b", volume="v", subvolume="0"}', values: "120x20"}
      - {series: 'gd2raft_volume_size_bytes{job="j", instance="b", volume="v", subvolume="1"}', values: "50x20"}
      - {series: 'gd2raft_brick_used_bytes{job="j", instance="a", volume="v", brick="/b"}', values: "90x20"}
      - {series: 'gd2raft_brick_free_bytes{job="j", instance="a", volume="v", brick="/b"}', values: "10x20"}
      - {series: 'gd2raft_quota_limit_bytes{job="j", instance="a", volume="v", path="/p"}', values: "100x20"}
      - {series: 'gd2raft_quota_used_bytes{job="j", instance="a", volume="v", path="/p", subvolume="0"}', values: "60x20"}
      - {series: 'gd2raft_quota_used_bytes{job="j", instance="b", volume="v", path="/p", subvolume="0"}', values: "60x20"}
    promql_expr_test:
      - expr: volume:gd2raft_size_bytes:sum
        eval_time: 5m
        exp_samples: [{labels: 'volume:gd2raft_size_bytes:sum{job="j", volume="v"}', value: 150}]
    alert_rule_test:
      - {eval_time: 18m, alertname: GlusterQuotaNearlyUsed, exp_alerts: []}
      - eval_time: 18m
        alertname: GlusterBrickFillingUp
        exp_alerts:
          - exp_labels: {severity: warning, job: j, instance: a, volume: v, brick: /b}
            exp_annotations:
              summary: "Brick /b on a is 90% full"
              description: "Delete files of volume v, enlarge the file system, or add a set. Rebalance only if gd2 health advises it."
