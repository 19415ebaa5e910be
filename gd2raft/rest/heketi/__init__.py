"""The heketi v10 API, served at the root paths.

Its requests run the same commands as those of /v1. See docs/heketi.md.
"""
