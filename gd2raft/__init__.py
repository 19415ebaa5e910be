"""gd2raft: the management daemon of a GlusterFS pool, with its configuration in an embedded Raft
store.
"""

from gd2raft import moved_modules

__version__ = "0.5.0"

moved_modules.install()
