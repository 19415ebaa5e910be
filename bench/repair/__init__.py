"""Damages real bricks at random, and judges what `gd2 volume repair` makes of them.

The judge knows the tree's history and GlusterFS's format on the bricks. It must not import the
daemon or share code with the check and the repair. `round.py` is the place to start reading.
"""
