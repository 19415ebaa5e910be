"""Peer RPC: CBOR over TCP between daemons.

    methods.py     all methods and their messages      service.py    what a method is
    hello.py       who is there, and who may come in   handshake.py  proofs, pure
    opening.py     from a socket to a connection       wire.py       frames, pure
    connection.py  one connection: call, notify        dispatch.py   serving its calls
    server.py      listening                           pool.py       connections by address

Must not know: the store, REST, GlusterFS's own protocols. What it needs of them is handed in.
"""
