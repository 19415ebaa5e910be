"""The dashboard at /ui.

Its pages use the REST API like any other client, with a session cookie instead of a token. They
load nothing from other sites.
"""
