"""The `Store` implementation for a site's existing etcd cluster.

etcd holds the pool's configuration, and every peer keeps a copy in memory.
"""
