"""Rules for the pool: voter selection, liveness, server quorum and feature levels."""
