"""Finds the stale fragments of a dispersed volume's brick before it rejoins its set.

examination.py leads that work, and daemon/controllers/fragments.py applies it to this peer's bricks.
"""
