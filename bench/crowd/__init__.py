"""Hundreds of real daemons on one machine, forked from one process."""
