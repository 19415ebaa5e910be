"""Servers for the REST tests, which are closed after each test."""

from collections.abc import Callable, Iterator
from typing import Any

import pytest
from rest_kit import Rest


@pytest.fixture
def make_rest() -> Iterator[Callable[..., Rest]]:
    """Create servers and close them after the test."""
    made: list[Rest] = []

    def make(*arguments: Any, **options: Any) -> Rest:
        made.append(Rest(*arguments, **options))
        return made[-1]

    yield make
    for rest in made:
        rest.close()


@pytest.fixture
def rest(make_rest: Callable[..., Rest]) -> Rest:
    return make_rest()
