"""What applications get from a mount: its speed, and how soon it shows changes."""
