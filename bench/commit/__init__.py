"""`bench commit` and `bench commit-path`: the cost of a commit, compared with etcd."""
