"""Geo-replication between two real pools: the rig, the comparison of trees, and the benchmark."""
