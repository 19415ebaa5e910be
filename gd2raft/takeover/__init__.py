"""Migration of a running GlusterFS cluster from glusterd to gd2raft and back, one peer at a time.

This package reads and writes glusterd's working directory, and stops and starts both daemons.
Bricks and clients keep running throughout.
"""
