"""Seeded properties of every parser of outside input. `bench fuzz` measures their time."""

import random
import time
import tracemalloc

import pytest

from bench.fuzz.parsers import PARSERS, mutated

CASES = 1000
HANG_S = 15.0
"""CPU time for one input. Linear parsers need under a second, and quadratic ones minutes."""
TRACED_BYTES_MAX = 1 << 16
MEMORY_PER_BYTE_MAX, MEMORY_FIXED = 100, 1 << 18


@pytest.mark.parametrize("name", PARSERS)
def test_mutated_input_raises_only_the_documented_errors(name: str) -> None:
    parser, chance = PARSERS[name], random.Random(name)
    for _ in range(CASES):
        data = mutated(chance, chance.choice(parser.samples))
        try:
            parser.feed(data)
        except Exception as error:
            pytest.fail(f"{data!r} raised {error!r}")


@pytest.mark.parametrize("name", PARSERS)
def test_input_at_the_size_limit_does_not_hang(name: str) -> None:
    parser = PARSERS[name]
    for shape, build in parser.shapes.items():
        data, began = build(parser.bytes_max), time.process_time()
        parser.feed(data)
        assert time.process_time() - began < HANG_S, shape


@pytest.mark.parametrize("name", PARSERS)
def test_memory_is_proportional_to_the_input(name: str) -> None:
    parser = PARSERS[name]
    parser.feed(parser.samples[0])  # This fills caches.
    for shape, build in parser.shapes.items():
        data = build(min(parser.bytes_max, TRACED_BYTES_MAX))
        tracemalloc.start()
        try:
            parser.feed(data)
            peak = tracemalloc.get_traced_memory()[1]
        finally:
            tracemalloc.stop()
        assert peak < MEMORY_FIXED + MEMORY_PER_BYTE_MAX * len(data), shape
