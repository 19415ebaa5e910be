"""Warns before a disk dies, from the SMART data of the disks under the bricks and the state."""
