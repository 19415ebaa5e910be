"""`bench sim` and `bench tree`: pools on a simulated clock, network and disk."""
