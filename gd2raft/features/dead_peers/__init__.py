"""The volume option `user.isolate-dead-peers`: clients on a peer stop waiting for a dead server.

A client cannot tell whether a server or its own network has failed, so its timeouts must be long.
The peers can tell by comparing what they hear. Each daemon then resets the connections of its own
machine's clients to the dead server's bricks, and GlusterFS continues with the other copies.
That is harmless only if all clients of a set run on peers that have no brick in it.

* rules.py decides, without I/O.
* local_clients.py knows which connection of this machine leads to which brick.
* witness.py confirms a silence for another peer.
* watch.py notices a silence, gathers the evidence and resets the connections.
"""
