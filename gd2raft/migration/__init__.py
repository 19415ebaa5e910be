"""The worker process that prepares a rebalance or a shrink, and can also move its files.

`preparation` runs on one peer before any file moves. With `user.careful-migration`, `mover` then
runs on each peer in place of GlusterFS's process. All locks belong to the worker's connections, so
they end with it. docs/design/migration.md explains why each interruption is safe.
"""
