"""Turns answers into text, and fits that text to the terminal."""
