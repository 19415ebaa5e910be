"""The steps that peers run for a transaction. Each file holds the code and the undo of a step.

Steps must be idempotent. They may modify disks and processes.
"""
