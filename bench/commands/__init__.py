"""`bench commands`: the time of each command, compared with glusterd."""
