"""Measures `user.isolate-dead-peers`: what it saves when a server dies, and what breaks then cost."""
