"""Measures how the work on a volume grows with its files, and how fast a brick is refilled."""
