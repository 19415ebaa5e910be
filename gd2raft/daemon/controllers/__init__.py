"""The built-in controllers, and the runner for all controllers."""
