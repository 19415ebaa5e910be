"""gd2raft, a GlusterFS management daemon that keeps its configuration in an embedded Raft store."""

from gd2raft import moved_modules

__version__ = "1.4.0"

moved_modules.install()
