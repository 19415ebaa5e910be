"""Rules about volumes: their jobs, mounts, services and files on bricks."""
