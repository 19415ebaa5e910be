"""Reports how full the bricks, volumes and disks are, as metrics, and for status and usage."""
