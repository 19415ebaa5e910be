"""Finds the faults in changed code that no fast test would notice. See docs/releasing.md."""
