"""What the bricks hold of a file. Self-heal's helpers and the volume check share these types."""
