"""Checks that the bricks of a volume agree, and repairs them. docs/design/check.md explains how."""
