"""`bench fleet`: what reads and periodic work cost the voters of a large pool."""
