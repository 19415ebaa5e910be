"""Reads bricks without GlusterFS, and plants damage on them."""
