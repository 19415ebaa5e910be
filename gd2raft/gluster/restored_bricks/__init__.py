"""Keeps a brick that was rolled back from serving clients or healing other bricks.

The rules are in core/restored_bricks/generations.py. In this package:

    stamp_file.py   stores a brick's stamp on the brick, and its peer's memory in the state directory
    brick_list_file.py  stores the list of the volume's bricks on each of them
    fingerprint.py  sums up the files of a small brick, to show that they have not changed
    local_brick.py  holds what the daemon knows about one of its bricks
    exchange.py     compares stamps with those of the witnesses
    start_check.py  decides whether a brick may start
    search.py       reads whose brick a directory is, and searches the disks for missing bricks
    usage.py        tells a brick that changes from one that is only read
    counter.py      raises the generations of the bricks that change

daemon/controllers/restored_bricks/publication.py publishes the rollbacks in the pool's state, and
set_comparison.py beside it compares a rolled-back brick with its set.
"""
