"""Reports files that were open when their mounts got a new graph, until they are closed."""
