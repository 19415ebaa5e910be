# Alerts for pools of gd2raft. The health codes are explained in docs/reference/health.md.
# `gd2 health mute CODE for 2h` silences a code here too, and `gd2 peer maintenance PEER enter` silences one peer.
groups:
  # Each peer reports the subvolumes that it has a brick of. These rules count each subvolume once.
  - name: gd2raft-volumes
    rules:
      - record: volume:gd2raft_size_bytes:sum
        expr: sum by (job, volume) (min by (job, volume, subvolume) (gd2raft_volume_size_bytes))
      - record: volume:gd2raft_used_bytes:sum
        expr: sum by (job, volume) (max by (job, volume, subvolume) (gd2raft_volume_used_bytes))
      - record: volume:gd2raft_free_bytes:sum
        expr: sum by (job, volume) (min by (job, volume, subvolume) (gd2raft_volume_free_bytes))
      # The free share of the emptiest set, for volumes that have several.
      - record: volume:gd2raft_set_free_ratio:max
        expr: >-
          max by (job, volume) (min by (job, volume, subvolume) (gd2raft_volume_free_bytes / gd2raft_volume_size_bytes))
          and on (job, volume) gd2raft_volume_size_bytes{subvolume!="0"}
      - record: directory:gd2raft_quota_used_bytes:sum
        expr: sum by (job, volume, path) (max by (job, volume, path, subvolume) (gd2raft_quota_used_bytes))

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

      # A set stops at about 90 % (cluster.min-free-disk) while another set has room for new files.
      - alert: GlusterBrickFillingUp
        expr: >-
          gd2raft_brick_used_bytes / (gd2raft_brick_used_bytes + gd2raft_brick_free_bytes) > 0.85
          unless (
            gd2raft_brick_used_bytes / (gd2raft_brick_used_bytes + gd2raft_brick_free_bytes) < 0.95
            and on (job, volume) volume:gd2raft_set_free_ratio:max > 0.15
          )
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Brick {{ $labels.brick }} on {{ $labels.instance }} is {{ $value | humanizePercentage }} full"
          description: "Delete files of volume {{ $labels.volume }}, enlarge the file system, or add a set. Rebalance only if gd2 health advises it."

      # If another set will still have room, this fires only for a brick that keeps filling beyond 90 %.
      - alert: GlusterBrickFullSoon
        expr: >-
          predict_linear(gd2raft_brick_free_bytes[6h], 24 * 3600) < 0 and gd2raft_brick_free_bytes / gd2raft_brick_size_bytes < 0.4
          unless (
            (gd2raft_brick_free_bytes / gd2raft_brick_size_bytes > 0.1 or predict_linear(gd2raft_brick_free_bytes[30m], 24 * 3600) > 0)
            and on (job, volume) predict_linear(volume:gd2raft_set_free_ratio:max[6h], 24 * 3600) > 0.1
          )
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "Brick {{ $labels.brick }} on {{ $labels.instance }} will be full within a day at its current rate"
          description: >-
            Find out what is writing to volume {{ $labels.volume }}, or add space.
            Rebalance only if the brick keeps filling while another set has room.

      - alert: GlusterBrickOutOfInodes
        expr: gd2raft_brick_inodes_free / gd2raft_brick_inodes < 0.1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Brick {{ $labels.brick }} on {{ $labels.instance }} has few free inodes"
          description: >-
            New files will fail even if there is free space. Delete files or enlarge the file system.
            A new set relieves old directories only after a rebalance.

      - alert: GlusterHealNotProgressing
        expr: >-
          min_over_time(gd2raft_brick_heal_pending[1h]) > 0 and gd2raft_brick_heal_pending >= gd2raft_brick_heal_pending
          offset 1h unless on (job, volume) delta(gd2raft_refill_done_ratio[1h]) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "Brick {{ $labels.brick }} on {{ $labels.instance }} has {{ $value }} or more entries that are not being healed"
          description: "Run gd2 health and gd2 volume heal {{ $labels.volume }} info."

      - alert: GlusterQuotaNearlyUsed
        expr: directory:gd2raft_quota_used_bytes:sum / max by (job, volume, path) (gd2raft_quota_limit_bytes) > 0.9
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Directory {{ $labels.path }} of volume {{ $labels.volume }} has used {{ $value | humanizePercentage }} of its quota"
          description: "Delete files there, or raise the limit with gd2 volume quota."
