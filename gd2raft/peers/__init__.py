"""Pool membership: peer identity, joining and leaving, replication to learners, liveness tracking
and the choice of voters.
"""
