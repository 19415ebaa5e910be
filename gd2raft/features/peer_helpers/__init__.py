"""`gluster system:: execute` and `copy file`, with which GlusterFS's own tools reach every peer.

glusterfind, gluster-georep-sshkey, gluster-mountbroker and `create push-pem` depend on them. Both
are served only on glusterd's socket, which only root can use, and have no REST route.
"""
