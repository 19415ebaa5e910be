"""Measures how long a replaced brick takes to become full."""
