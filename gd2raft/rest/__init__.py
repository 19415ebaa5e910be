"""The REST API under /v1, which follows GlusterD2's routes and JSON formats.

This package depends on commands and records. It reaches the rest of the daemon only through the
`Api` interface in backend.py.
"""
