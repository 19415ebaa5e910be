"""What this peer measures and checks for `gd2 health` and for Prometheus."""
