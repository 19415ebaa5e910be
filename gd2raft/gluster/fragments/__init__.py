"""Keeps a crash or a second outage from destroying the fragments of a dispersed volume.

examination.py finds the stale fragments of a returning brick, and holds.py keeps the fragments that
other bricks still need. daemon/controllers/fragments.py applies both to this peer's bricks.
"""
