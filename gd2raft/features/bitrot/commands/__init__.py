"""The bitrot commands. This package performs no I/O."""
