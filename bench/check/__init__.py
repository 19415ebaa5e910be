"""`bench check`: the speed, the memory and the cost to clients of a volume check."""
