"""Typed queries, by which one peer fetches facts that only another peer has.

`kind.py` sends a query and decodes the replies. `built_in.py` declares the queries that the REST
API sends. The code that answers them is in gluster/diagnostics, and features bring their own.
"""
