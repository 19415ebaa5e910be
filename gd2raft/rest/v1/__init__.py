"""The resources of /v1, one module each. The server itself is one level up."""
