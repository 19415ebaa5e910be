# Alerts for pools of gd2raft. Codes and what to do: docs/reference/health.md.
# `gd2 health mute CODE for 2h` silences a code here too.
groups:
  - name: gd2raft
    rules:
      - alert: GlusterDaemonDown
        expr: up{job="gd2raft"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "gd2raft on {{ $labels.instance }} doesn't answer"
          description: "Its bricks may well run. Start the daemon, or see why the peer can't be reached."

      - alert: GlusterNoLeader
        expr: sum by (job) (gd2raft_leader) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "Nobody leads the pool: nothing can be changed"
          description: "Mounted volumes go on. Start the daemons of more voters; gd2 cluster status shows them."

      - alert: GlusterUnhealthy
        expr: sum by (job, code) (gd2raft_health_findings{severity="error"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.code }}: {{ $value }} found"
          description: "gd2 health says what it is about and what to do."

      - alert: GlusterAtRisk
        expr: sum by (job, code) (gd2raft_health_findings{severity="warning"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.code }}: {{ $value }} found"
          description: "gd2 health says what it is about and what to do."

      - alert: GlusterStateDiskFull
        expr: gd2raft_disk_full == 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "The disk of the state folder is full on {{ $labels.instance }}"
          description: "Free space there: it goes on by itself."

      - alert: GlusterLeaderChangesOften
        expr: max by (job) (changes(gd2raft_term[15m])) > 3
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The pool has had {{ $value }} elections in 15 minutes"
          description: "Look at the network between the voters, and at the disks of their state folders."

      - alert: GlusterProcessRestarts
        expr: delta(gd2raft_restarts[15m]) > 3
        labels: {severity: warning}
        annotations:
          summary: "Bricks or services die again and again on {{ $labels.instance }}"
          description: "gd2 volume status and their logs on that peer say which, and why."

      - alert: GlusterPeerLagsBehind
        expr: max by (job) (gd2raft_applied_index) - on (job) group_right () gd2raft_applied_index > 1000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} lags behind the pool's state"
          description: "Its answers are old, and its bricks don't follow changes: see its log."
