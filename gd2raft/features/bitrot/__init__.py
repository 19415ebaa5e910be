"""Bitrot detection signs the files on each brick, and later verifies them against the signatures."""
