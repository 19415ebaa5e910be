"""Removes what deleted volumes leave on a peer: empty run directories and old brick logs."""
