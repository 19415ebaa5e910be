"""The peer RPC, which carries CBOR messages over TCP between daemons.

    methods.py     all methods and their messages
    service.py     how a method is declared
    hello.py       peer identities and the admission policy
    handshake.py   mutual authentication, without I/O
    opening.py     turns a socket into a connection
    wire.py        frames, without I/O
    connection.py  one connection: calls and notifications
    dispatch.py    serves a connection's incoming calls
    server.py      the listener
    pool.py        outgoing connections by address

This package must not depend on the store, REST or GlusterFS's own protocols. The daemon passes in
whatever it needs from them.
"""
