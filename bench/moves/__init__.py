"""`bench moves`: judges how volumes grow and shrink, under gd2raft and under glusterd."""
