"""Support for the unmodified `gluster` command from the glusterfs-cli package.

`gluster` sends a dict and prints the contents of the dict that it gets back. `table.py` maps each
RPC procedure to a function that translates the request into REST requests and their replies into
the response dict. This package does not plan, validate or change anything itself. `server.py`
connects the table to `gd2raft.sunrpc`.
"""
