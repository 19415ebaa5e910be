"""Records the pool's events and current problems, and delivers events to webhooks."""
