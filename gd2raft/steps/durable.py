"""Crash-safe writing of small files, exported for extension steps (see docs/porting-guide.md).

Built-in code imports gd2raft/durable_files.py directly.
"""

from gd2raft.durable_files import create_durably, sync_directory, write_durably

__all__ = ["create_durably", "sync_directory", "write_durably"]
