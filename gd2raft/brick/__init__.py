"""Reads and changes a brick's directory, whether or not its process runs. All functions block."""
