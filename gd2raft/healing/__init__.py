"""Starts self-heal. No other package decides when that happens."""
