"""Removes what deleted volumes leave on a peer: files in run directories, TLS keys, old logs."""
