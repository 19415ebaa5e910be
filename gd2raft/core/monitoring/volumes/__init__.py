"""The health of volumes and their copies."""
