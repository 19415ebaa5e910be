"""Lists the background tasks of each peer, as their supervisor in gd2raft/tasks.py knows them."""
