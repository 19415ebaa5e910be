"""Turns findings into a report: their causes, the planned work that explains them, and mutes."""
