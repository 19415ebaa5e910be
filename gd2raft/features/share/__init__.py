"""SMB shares that survive a server, on the distribution's Samba and CTDB.

The pool stores addresses, users and shares. Each serving peer turns them into configuration files
(files.py) and systemd units (server.py). systemd runs the mounts, CTDB and Samba, so shares do not
depend on our daemons. CTDB alone moves addresses and shares locks between the peers.
"""
