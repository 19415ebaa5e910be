"""Queries and actions on a volume's running processes, with one module per subject.

Nothing here changes the replicated state. A query runs on the peer that has the process
(daemon/volume_queries.py sends it there) and returns JSON.
"""
