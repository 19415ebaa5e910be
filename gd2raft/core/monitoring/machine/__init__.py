"""The health of a peer's own machine."""
