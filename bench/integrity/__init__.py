"""Runs every operation on every volume type under a workload, and compares the bytes afterwards.

One operation on one volume type is a cell. The cells of one operation are a row, and share a pool.
This package uses only what an administrator has: commands, REST, mounts and the bricks' files.
"""
