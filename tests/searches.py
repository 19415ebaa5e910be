"""Sizes and seeds of the tests. They are small and fixed unless GD2_LONG is set (`--long`)."""

import os
import random

import pytest
from hypothesis import settings
from hypothesis import strategies as st

LONG = bool(os.environ.get("GD2_LONG"))
long_only = pytest.mark.long

CHARACTERS = st.characters(exclude_categories=["Cs"])
"""Those of st.text(), which takes seconds to find them in a new checkout."""


def sample_of(examples: int) -> settings:
    """Configure @given with that many new examples if GD2_LONG=1, else a fixed quarter (max. 50)."""
    return settings(max_examples=examples if LONG else min(examples // 4, 50), derandomize=not LONG)


def draws() -> random.Random:
    """Return the generator for a test that tries one case of many.

    Its seed is fixed, except in a long run. GD2_SEED repeats the seed that another run printed.
    """
    seed = os.environ.get("GD2_SEED") or (os.urandom(4).hex() if LONG else "1")
    print(f"GD2_SEED={seed}")
    return random.Random(seed)
