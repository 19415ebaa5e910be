"""`bench chaos`: real daemons under kills, partitions, slow links and broken disks.

run.py drives a run. README.md describes the faults and the checks.
"""
