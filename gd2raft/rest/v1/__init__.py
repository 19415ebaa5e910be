"""The resources of /v1, one per module. The server itself is in the parent package."""
