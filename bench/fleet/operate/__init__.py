"""`bench fleet --operate`: five jobs of an administrator, on real daemons in four zones."""
