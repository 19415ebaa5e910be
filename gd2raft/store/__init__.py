"""The store holds the pool's configuration and is the only way to change it.

The rest of the daemon uses the `Store` interface (interface.py): get, list, commit and watch. It
has two implementations: Raft on the PySyncObj kernel (raft/), and an external etcd (etcd/).
"""
