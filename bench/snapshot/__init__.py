"""The benchmark of volume snapshots."""
