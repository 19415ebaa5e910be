"""Reports how full the bricks, volumes and disks are, as metrics and for `gd2 status`."""
