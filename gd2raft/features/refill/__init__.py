"""Measures and reports how far self-heal has filled each new brick."""
