"""Geo-replication between two real pools: sessions, the comparison of trees, and the benchmark."""
