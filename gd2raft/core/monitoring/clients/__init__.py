"""The health of the machines that may mount volumes."""
