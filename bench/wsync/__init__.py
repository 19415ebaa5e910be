"""Measures the cost of durable names on bricks."""
