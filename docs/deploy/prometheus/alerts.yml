# Alerts for pools of gd2raft. The health codes are explained in docs/reference/health.md.
# `gd2 health mute CODE for 2h` silences a code here too, and `gd2 peer maintenance PEER enter` silences one peer.
groups:
  - name: gd2raft
    rules:
      - alert: GlusterDaemonDown
        expr: up{job="gd2raft"} == 0 unless on (job, instance) (last_over_time(gd2raft_peer_info[7d]) and on (job, peer_id) gd2raft_peer_maintenance)
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "gd2raft on {{ $labels.instance }} does not answer"
          description: "Its bricks may still be running. Start the daemon, or find out why the peer is unreachable."

      - alert: GlusterNoLeader
        expr: sum by (job) (gd2raft_leader) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "The pool has no leader, so configuration changes are refused"
          description: "File I/O is not affected. Start the daemons of the offline voters, which gd2 cluster status lists."

      - alert: GlusterUnhealthy
        expr: sum by (job, code) (gd2raft_health_findings{severity="error"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.code }}: {{ $value }} found"
          description: "Run gd2 health for the details and the remedy."

      - alert: GlusterAtRisk
        expr: sum by (job, code) (gd2raft_health_findings{severity="warning"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.code }}: {{ $value }} found"
          description: "Run gd2 health for the details and the remedy."

      - alert: GlusterStateDiskFull
        expr: gd2raft_disk_full == 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "The disk of the state directory is full on {{ $labels.instance }}"
          description: "Free some space on that disk. The daemon then continues automatically."

      - alert: GlusterLeaderChangesOften
        expr: max by (job) (changes(gd2raft_term[15m])) > 3
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The pool has had {{ $value }} elections in 15 minutes"
          description: "Check the network between the voters and the disks of their state directories."

      - alert: GlusterProcessRestarts
        expr: delta(gd2raft_restarts[15m]) > 3
        labels: {severity: warning}
        annotations:
          summary: "Bricks or services keep crashing on {{ $labels.instance }}"
          description: "Run gd2 volume status to identify them, and read their logs on that peer."

      - alert: GlusterPeerLagsBehind
        expr: max by (job) (gd2raft_applied_index) - on (job) group_right () gd2raft_applied_index > 1000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} lags behind the pool's state"
          description: "Its answers are out of date, and its bricks do not receive changes. Check the daemon's log."
