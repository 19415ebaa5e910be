"""The health of bricks and services."""
