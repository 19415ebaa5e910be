"""Keeps a crash or a second outage from destroying the fragments of a dispersed volume.

sync_flags.py makes every write to a fragment durable, and holds.py keeps the fragments that other
bricks still need. daemon/controllers/fragments.py applies both to this peer's bricks.
"""
