"""The rules for the options of volumes and of the pool.

`options.py` looks up GlusterFS's options and validates their values, and `own_options.py` is the
table of the options that gd2raft adds. Most other modules hold the rules for one family of options.
"""
