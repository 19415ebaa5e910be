"""One module names and decodes self-heal's attributes."""

import os
import re
from pathlib import Path

import pytest

from gd2raft.brick import marks

CLIENT = marks.against("v-client-1")


@pytest.mark.root
@pytest.mark.parametrize(
    ("name", "value", "read", "version"),
    [
        ("trusted.other", "01", {}, (0, 0)),
        (CLIENT, "", {}, (0, 0)),
        (CLIENT, "00" * 12, {}, (0, 0)),
        (CLIENT, "00000002", {"v-client-1": (2, 0, 0)}, (0, 0)),
        (CLIENT, "00000001 ffffffff 00000003", {"v-client-1": (1, -1, 3)}, (0, 0)),
        (marks.AFR_DIRTY, "00000000 00000000 00000001", {"dirty": (0, 0, 1)}, (0, 0)),
        (marks.EC_DIRTY, "00" * 16, {}, (0, 0)),
        (marks.EC_DIRTY, "0000000000000005", {"dirty": (1, 0, 0)}, (0, 0)),
        (marks.EC_VERSION, "0000000000000005", {}, (5, 0)),
        (marks.EC_VERSION, "0000000000000005 0000000000000007", {}, (5, 7)),
    ],
)
def test_missing_short_and_zero_attributes_count_as_zero(tmp_path, name, value, read, version):
    os.setxattr(file := str(tmp_path), name, bytes.fromhex(value))
    assert (marks.read(file), marks.fragment_version(file)) == (read, version)
    assert marks.fragment_dirty(file) == (5 if name == marks.EC_DIRTY and read else 0, 0)


@pytest.mark.fast
def test_no_other_module_of_the_daemon_names_these_attributes():
    owner = Path(marks.__file__)
    sources = (path for path in owner.parents[1].rglob("*.py") if "programs" not in path.parts)
    assert [p for p in sources if re.search(r'"trusted\.(afr|ec)\b', p.read_text())] == [owner]
