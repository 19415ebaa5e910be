"""The rules for GlusterFS's events and for their delivery to webhooks."""
