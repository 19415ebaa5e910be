"""`bench commit`: the cost of a commit, compared with etcd."""
