"""The plans of the geo-replication commands. These modules perform no I/O."""
