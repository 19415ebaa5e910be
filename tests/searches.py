"""What is too slow for every run: GD2_LONG=1 adds it. Random searches run a sample without it."""

import hashlib
import os
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[1]
LONG = bool(os.environ.get("GD2_LONG"))
long_only = pytest.mark.skipif(not LONG, reason="slow: GD2_LONG=1")


def fingerprint(*patterns: str) -> str:
    """Of these files of the checkout, for a slow test that runs when they have changed."""
    files = sorted(file for pattern in patterns for file in ROOT.glob(pattern))
    return hashlib.sha256(b"".join(file.read_bytes() for file in files)).hexdigest()[:16]
