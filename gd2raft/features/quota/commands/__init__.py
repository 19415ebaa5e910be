"""The quota commands. This package performs no I/O."""
