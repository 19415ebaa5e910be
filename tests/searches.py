"""How far random searches go: a fixed sample in every run, further with GD2_LONG=1."""

import os

LONG = bool(os.environ.get("GD2_LONG"))
