"""The commands that change the pool's state, one per file.

This package performs no I/O. The registry collects the COMMAND of each module here and of each
entry point in the group `gd2raft.commands`.
"""
