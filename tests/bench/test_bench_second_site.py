"""When the integrity benchmark accepts a difference between two sites."""

import pytest

from bench.integrity import model
from bench.integrity.second_site import site_differences
from bench.integrity.tree import Entry, Tree

pytestmark = pytest.mark.fast


def tree(content: bytes) -> Tree:
    return {"f": Entry(1, 0o100644, (0, 0), content)}


@pytest.mark.parametrize(
    ("primary", "secondary", "accepted"),
    [
        (b"old", b"promised", True),
        (b"old", b"old", True),
        (b"promised", b"old", False),
        (b"old", b"other", False),
    ],
)
def test_the_secondary_must_match_the_primary_or_the_model(primary, secondary, accepted) -> None:
    sites = tree(primary), tree(secondary)
    faults = [model.differences(site, [tree(b"promised")]) for site in sites]
    assert (site_differences(*sites, *faults) == []) == accepted
