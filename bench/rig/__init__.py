"""Pools of gd2raft and of glusterd in network namespaces, and the clients that drive them."""
