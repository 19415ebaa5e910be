"""GlusterFS's own protocol: ONC RPC records, XDR, handshake, portmap, callbacks and brick ops.

The daemon supplies a `Backend`. This package knows nothing about volumes, peers, the store or
processes. Its entry points are `server.SunRpcServer` and `brickop.BrickOpClient`, and `backend`
defines the types that they share with the daemon.
"""
