"""The commands of SMB shares. These modules perform no I/O."""
