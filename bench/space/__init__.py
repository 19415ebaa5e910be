"""`bench space`: volumes by size come, grow and go while daemons are killed (-9); then the pool's
records are held against its disks.

What is done is in run.py; what is true of records and disks in allocations.py, which knows nothing of what
was done.
"""
