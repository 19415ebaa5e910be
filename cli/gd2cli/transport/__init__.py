"""Sends authenticated requests to a daemon, over HTTP or HTTPS."""
