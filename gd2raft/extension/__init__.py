"""The interface through which features and built-in parts plug into the daemon.

This package holds types only. `gd2raft.daemon` runs what they describe.
"""
