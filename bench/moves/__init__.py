"""Compares the harm of a rebalance under both daemons."""
