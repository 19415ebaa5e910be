"""The commands of `gd2`. gd2cli/tree.py names the module of each one."""
