"""The store holds the pool's configuration and is the only way to change it.

The rest of the daemon uses the `Store` interface (interface.py): get, list, commit and watch. It
has three implementations: Raft on the PySyncObj kernel (raft/), an external etcd (etcd/), and an
in-memory store for tests and tools (memory.py).
"""
