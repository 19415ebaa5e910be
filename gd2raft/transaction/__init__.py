"""The transaction engine, which runs commands.

leader.py drives transactions on the leader. initiator.py forwards a request to the leader and
returns its result. The package depends only on the Store interface and the pure core. The function
that sends steps to peers is passed in.
"""
