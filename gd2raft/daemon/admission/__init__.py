"""The built-in admission checks, and the runner for all of them (extension/admission.py)."""
