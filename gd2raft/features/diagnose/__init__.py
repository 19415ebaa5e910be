"""Finds out what limits the speed of a volume, without changing any option or volfile.

Each peer of the volume measures for a few seconds (measure.py). Pure functions then compare the
bricks, the links and the clients (verdict.py). docs/reference/details/diagnose.md has the rules.
"""
