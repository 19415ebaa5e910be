"""Devices, and the placement of bricks on them."""
