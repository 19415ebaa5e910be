"""Offline disaster recovery: continuing without lost peers, following a recovered pool, and
restoring a backup.
"""
