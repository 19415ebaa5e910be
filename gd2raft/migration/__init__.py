"""The worker process that prepares a rebalance or a shrink, and can also move its files.

`preparation` runs on one peer before any file moves, and writes the layouts that `layouts` computes.
In a careful job, `mover` then runs on each peer in place of GlusterFS's process. It gives its files
to `lanes`, which overlaps the small ones. A `lane` hands each regular file to `move` and each other
file to `special_files`. After an interruption, `recovery` finishes or undoes the move that a lane's
journal names.

`connection` talks to each single brick and holds the locks. `gfapi` reads and changes a file on a
whole set. All locks belong to the worker's connections, so they end with it.
docs/design/migration.md explains why each interruption is safe.
"""
