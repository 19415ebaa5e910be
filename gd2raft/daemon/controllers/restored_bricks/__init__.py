"""The controllers that publish, compare and refill the restored bricks of this peer."""
