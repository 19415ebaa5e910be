"""Malformed and oversized input for the parsers, alone and in a running daemon."""
