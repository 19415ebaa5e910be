"""Quota limits the size of directories and the number of files in them."""
