"""Replicates the state to the peers: Raft messages, the feed to learners, and log snapshots."""
