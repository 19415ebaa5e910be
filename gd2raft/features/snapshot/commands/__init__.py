"""The commands that change snapshots. These modules perform no I/O."""
