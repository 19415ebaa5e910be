"""Checks which marks on the copies of a file amount to a split-brain."""

import pytest

from gd2raft.observe.bricks.split_brain_search import is_split

pytestmark = pytest.mark.fast


@pytest.mark.parametrize(
    ("data", "metadata", "expected"),
    [
        ({"a": "b", "b": "a"}, {}, True),
        ({"a": "", "b": ""}, {"a": "b", "b": "a"}, True),
        ({"a": "b", "b": "c", "c": "a"}, {}, True),
        ({"a": "b", "b": ""}, {}, False),
        ({"a": "b", "b": ""}, {"b": "a"}, False),
        ({"a": "b", "b": "a", "c": ""}, {}, False),
        ({"a": "ab", "b": "a"}, {}, False),
    ],
)
def test_a_file_is_split_when_no_copy_can_be_the_source(
    data: dict[str, str], metadata: dict[str, str], expected: bool
) -> None:
    copies = {name: (frozenset(data[name]), frozenset(metadata.get(name, ""))) for name in data}
    assert is_split(copies) is expected
