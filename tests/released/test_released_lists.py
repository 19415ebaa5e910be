"""A release stores only its difference from the previous one, and still yields its whole lists."""

from pathlib import Path

import pytest
import releases
from releases import RELEASES, Release

pytestmark = pytest.mark.fast


def test_a_list_is_stored_as_a_difference_and_read_back_whole(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    lists = {
        Release("abc1234"): {"a", "b"},
        Release("1.9.0"): {"b", "c"},
        Release("1.10.0"): {"b", "c"},
        Release("2.0.0"): {"a", "b", "c"},
    }
    monkeypatch.setattr(releases, "HERE", tmp_path)
    monkeypatch.setattr(releases, "RELEASES", sorted(lists))
    for release, lines in lists.items():
        release.folder.mkdir()
        release.record("errors.txt", lines)
    stored = {path.parent.name: path.read_text() for path in tmp_path.glob("*/errors.txt")}
    assert stored == {"abc1234": "a\nb\n", "1.9.0": "c\n-a\n", "2.0.0": "a\n"}
    assert {release: release.listed("errors.txt") for release in lists} == lists


def test_no_release_has_withdrawn_a_promise_or_an_error_code() -> None:
    for file in ("promises.txt", "errors.txt"):
        assert releases.newest(RELEASES).listed(file) == releases.ever_listed(file)
