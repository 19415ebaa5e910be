"""Lists, restores, purges and expires what repairs have kept (docs/operate/kept.md)."""
