"""Geo-replication keeps a copy of a volume at a second site, using GlusterFS's own gsyncd."""
