"""The benchmark of what clients see when a machine, a network or a disk fails."""
