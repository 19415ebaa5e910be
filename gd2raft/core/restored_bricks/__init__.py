"""The rules and records for bricks that have gone back in time, or that are not in their place.

gluster/restored_bricks applies the rules to this peer's bricks, and
daemon/controllers/restored_bricks stores the results and acts on them.
"""
