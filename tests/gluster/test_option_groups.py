"""Option groups that administrators save as files in glusterd's directory."""

from pathlib import Path

import pytest

from gd2raft.core.plan import Refused
from gd2raft.gluster import option_groups

pytestmark = pytest.mark.fast

WEBFARM = "# of our site\nperformance.cache-size=256MB\n\nnetwork.ping-timeout = 10\n"


def written(directory: Path, data: bytes) -> str:
    """Write the group `webfarm` and return the hooks directory next to it."""
    (directory / "groups").mkdir(exist_ok=True)
    (directory / "groups" / "webfarm").write_bytes(data)
    return str(directory / "hooks")


@pytest.mark.parametrize(
    "data",
    [WEBFARM.encode(), WEBFARM.replace("\n", "\r\n").encode("utf-8-sig"), WEBFARM.encode("utf-16")],
)
def test_a_group_is_read_however_it_was_saved(tmp_path: Path, data: bytes) -> None:
    hooks = written(tmp_path, data)
    assert option_groups.names(hooks) == ["webfarm"]
    assert option_groups.read(hooks, "webfarm") == {
        "performance.cache-size": "256MB",
        "network.ping-timeout": "10",
    }


@pytest.mark.parametrize("name", ["other", "../hooks", "", ".", "/etc/passwd"])
def test_other_group_names_match_no_file(tmp_path: Path, name: str) -> None:
    assert option_groups.read(written(tmp_path, b"a=b"), name) is None


def test_a_line_that_is_not_an_option_is_refused_with_its_number(tmp_path: Path) -> None:
    with pytest.raises(Refused, match=r"groups/webfarm line 2, 'performance\.x 1', is not KEY"):
        option_groups.read(written(tmp_path, b"a=b\nperformance.x 1\n"), "webfarm")


def test_comments_and_quotes_are_not_part_of_a_value(tmp_path: Path) -> None:
    hooks = written(tmp_path, b'a=1MB  # checked\nb = "on"\nc=x#y\n')
    assert option_groups.read(hooks, "webfarm") == {"a": "1MB", "b": "on", "c": "x#y"}
