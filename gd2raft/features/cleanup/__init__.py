"""Removes what deleted volumes leave on a peer: empty run directories, TLS keys and old logs."""
