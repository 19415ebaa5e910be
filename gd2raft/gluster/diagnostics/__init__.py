"""Queries that an administrator sends to a volume's running processes, with one module per subject.

query.py defines a query. Extensions import it from here.
"""
