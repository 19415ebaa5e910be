"""Shows each zone of the pool: its peers, its space and what its loss would stop."""
