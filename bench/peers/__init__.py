"""`bench peers` and `bench growth`: what a large pool costs."""
