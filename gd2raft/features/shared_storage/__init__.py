"""Shared storage is a small volume that every peer mounts, for locks and common configuration.

The pool-wide option cluster.enable-shared-storage creates and deletes it. The core makes sure that
only peers can mount it (see core/volumes/shared_storage.py).
"""
