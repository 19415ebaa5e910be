"""Secrets, join tokens, certificate authorities, and who may reach a brick."""
