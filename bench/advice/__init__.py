"""Judges whether the printed advice leads out of each permanent loss of hardware."""
