"""What is too slow for every run: GD2_LONG=1 adds it. Random searches run a sample without it."""

import hashlib
import os
import random
import subprocess
import warnings
from pathlib import Path

import pytest
from hypothesis import settings
from hypothesis import strategies as st

ROOT = Path(__file__).parents[1]
LONG = bool(os.environ.get("GD2_LONG"))
long_only = pytest.mark.skipif(not LONG, reason="slow: GD2_LONG=1")

CHARACTERS = st.characters(exclude_categories=["Cs"])
"""Those of st.text(), which takes seconds to find them in a new checkout."""


def sample_of(examples: int) -> settings:
    """For @given: so many new examples with GD2_LONG=1, else a fixed quarter, 50 at most."""
    return settings(max_examples=examples if LONG else min(examples // 4, 50), derandomize=not LONG)


def draws() -> random.Random:
    """For a test that tries one case of many: the same at each run of a commit, others at the next
    commit and at each run with GD2_LONG=1. GD2_SEED repeats those of another run."""
    head = subprocess.run(["git", "rev-parse", "HEAD"], cwd=ROOT, capture_output=True, text=True)
    seed = os.environ.get("GD2_SEED") or (os.urandom(4).hex() if LONG else head.stdout[:8])
    print(f"GD2_SEED={seed}")
    return random.Random(seed)


def when_changed(tried: str, *patterns: str) -> pytest.MarkDecorator:
    """For slow tests of these files of the checkout alone.

    `tried`: their fingerprint when the tests last passed. A run with another one tells it.
    """
    files = sorted(file for pattern in patterns for file in ROOT.glob(pattern) if file.is_file())
    now = hashlib.sha256(b"".join(file.read_bytes() for file in files)).hexdigest()[:16]
    if now != tried:
        warnings.warn(f"when these tests have passed, put {now} in place of {tried}", stacklevel=2)
    return pytest.mark.skipif(now == tried and not LONG, reason="files unchanged: GD2_LONG=1")
