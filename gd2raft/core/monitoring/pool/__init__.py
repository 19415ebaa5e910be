"""The health of the pool's store and its peers."""
