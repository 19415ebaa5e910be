"""Point-in-time copies of the file systems of bricks, for volume snapshots and clones.

backend.py is the interface that btrfs.py, loop.py and thin.py implement, and backends.py chooses
among them. keeper.py keeps the disks in line with the records (core/storage/disk_copies.py).
"""
