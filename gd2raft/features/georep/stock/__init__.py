"""`gluster volume geo-replication ...`, for sessions that use glusterd's keys and directories."""
