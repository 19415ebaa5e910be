"""The life of a transaction as a state machine, and what is recorded of it."""
