"""Keeps this peer on the pool's one history after a restore, a recovery or a duplicate start."""
