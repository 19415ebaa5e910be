"""Checks and lookups that the initiator runs before planning a command, and warnings after it."""
