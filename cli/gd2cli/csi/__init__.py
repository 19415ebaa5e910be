"""The Kubernetes CSI driver. A claim is a directory with a quota in an existing volume.

The driver keeps no state. The pool knows the limits and the kernel knows the mounts, so every call
can be repeated after a crash. `server` runs the calls of `controller` and `node` in threads, and
those use `limits` (the REST API) and `mounts` (GlusterFS clients).
"""
