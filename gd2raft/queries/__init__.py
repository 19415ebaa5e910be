"""Typed queries, by which one peer fetches facts that only another peer has.

`kind.py` sends a query and decodes the replies. `built_in.py` declares the queries that the REST
API sends. gluster/built_in_queries.py lists the code that answers them, and features bring their own.
"""
