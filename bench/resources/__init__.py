"""`bench footprint`, `volumes` and `multiplex`: memory, disk space and start time."""
