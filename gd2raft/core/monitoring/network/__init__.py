"""The health of the connections between peers, bricks and clients, and the peers' clocks."""
