"""Volume labels: an example feature that uses every part of gd2raft's interface."""
