"""gd2raft, a GlusterFS management daemon that keeps its configuration in an embedded Raft store."""

__version__ = "2.0.0"
