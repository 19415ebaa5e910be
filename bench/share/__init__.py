"""SMB shares on three machines with systemd. The tests in tests/deploy use the same rig."""
