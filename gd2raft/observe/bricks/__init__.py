"""Watches this peer's bricks and services. local_watch.py stores what the other modules find."""
