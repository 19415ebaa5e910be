"""Reads and repairs the files of a brick on this peer, for comparisons of bricks (core/copies).

The work runs in one low-priority process for each brick (`worker`), which the daemon starts on
demand (`workers`). `requests` defines what it can be asked.
"""
