"""Health checks, events from GlusterFS, webhooks and metrics."""
