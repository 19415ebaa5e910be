"""Gives administrators each peer's versions and logs, without secrets, for `gd2 support-bundle`."""
