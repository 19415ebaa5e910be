"""The pool's own certificates, which are issued and renewed without an administrator.

authority.py    a certificate authority whose key is derived from the pool's secrets
orders.py       requests for certificates, and the program that fulfils them
issuing.py      runs that program, because loading cryptography would cost the daemon 11 MB
peer_tls.py     this peer's key, certificate and TLS settings for connections between peers
service_tls.py  this peer's certificate for HTTPS
volume_tls.py   the certificates of bricks, services and clients

The authority `peers` signs the certificates that peers present to each other, and lasts as long as
the pool. The authority `services` signs those that clients see (HTTPS). It changes whenever the
pool's secret does, so that a detached peer's keys become worthless. Volumes have their own
authority (see core/security/volume_authority.py).
"""
