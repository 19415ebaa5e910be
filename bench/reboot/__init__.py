"""The benchmark of a rolling reboot under a writing client."""
