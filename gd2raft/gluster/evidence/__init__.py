"""Queries that collect the facts on which guards refuse a command, such as heal marks and open files."""
