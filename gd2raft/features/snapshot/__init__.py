"""Volume snapshots: read-only copies of a volume at one instant, taken by hand or on a schedule.

This package decides which snapshots exist and serves them. The copies of the bricks belong to the
core (core/storage/disk_copies.py), and each peer keeps its disks in line with those records.
"""
