"""`bench space`: creates, grows and deletes volumes by size while daemons are killed.

It then compares the pool's records with its disks. run.py has the sequence, and allocations.py has
the checks.
"""
