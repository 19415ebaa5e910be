"""`bench chaos`: real daemons under kills, partitions, slow links and broken disks.

run.py drives a run. docs/design/chaos.md describes the faults and the checks.
"""
