"""The health of devices and zones."""
