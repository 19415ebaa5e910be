"""The pool's own certificates: nobody runs openssl, nobody keeps a date in mind.

    authority.py   a certificate authority whose key follows from secrets that the pool has anyway
    orders.py      what can be ordered, and the program that makes it
    issuing.py     runs that program: cryptography would cost the daemon 11 MB
    peer_tls.py    this peer's key and certificates as files, and the TLS settings made of them

Two authorities: `peers` signs what peers show each other, and stays as long as the pool. `services`
signs what others see (HTTPS), and is another one as soon as the pool's secret is,
so that what a detached peer kept is worthless. Volumes have one of their own
(core/security/volume_authority.py).
"""
