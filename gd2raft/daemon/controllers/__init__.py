"""Background loops that bring the pool to the state it should have."""
