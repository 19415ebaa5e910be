"""How geo-replication reads a brick's changelogs, and which brick of a set sends them."""

import math
import socket
import uuid
from collections.abc import Iterator
from pathlib import Path
from unittest.mock import Mock, patch

import pytest

from gd2raft.features.georep import turns
from gd2raft.features.georep.programs.changelog_files import (
    CHANGELOGS,
    Index,
    decode,
    lines_between,
)
from gd2raft.features.georep.programs.changelog_reader import Reader
from gd2raft.features.georep.status import Outage, Report
from gd2raft.features.georep.turns import Choice
from gd2raft.gluster import changelog_links

HEADER = b"GlusterFS Changelog | version: v1.2 | encoding : 2\n"


def test_records_become_lines_and_a_record_that_was_cut_off_is_dropped() -> None:
    records = [
        *(b"Ef", b"23", b"33188", b"0", b"7", b"p/a b%\n\xe9"),
        *(b"Df", b"Mf", b"38"),
        *(b"Ef", b"8", b"p/old", b"q/new"),
        *(b"Ef", b"5", b"q/new", b"", b""),
        *(b"Eq", b"6", b"p/q", b"Deleted/path"),
        *(b"Eg", b"8", b"p/old", b"p/ne"),
    ]
    assert list(decode(HEADER + b"\0".join(records))) == [
        b"E f CREATE 33188 0 7 p/a%20b%25%0A\xe9\n",
        b"D f\n",
        b"M f SETATTR\n",
        b"E f RENAME p/old q/new\n",
        b"E f UNLINK q/new\n",
        b"E q RMDIR p/q\n",
    ]


class Brick:
    """The changelog directory and the socket of a brick, with a reader that starts at time 1000."""

    def __init__(self, path: Path, listener: socket.socket) -> None:
        self.day, self.index = (path / CHANGELOGS / n for n in ("1970/01/01", "htime/HTIME.997"))
        for directory in (self.day, self.index.parent):
            directory.mkdir(parents=True)
        self.index.touch()
        self.limit, self.listener = math.inf, listener
        self.reader = Reader(str(path), listener.getsockname(), "", lambda: self.limit, LookupError)
        self.reader.skip = self.skip = Mock()
        self.reader.register(str(path), str(path / "work"))
        self.connection = listener.accept()[0]
        self.reader.history_changelog("", 1000)
        assert self.reader.history_scan() == 0

    def roll_over(self, moment: int, gfid: str = "") -> None:
        if gfid:
            (self.day / gfid).write_bytes(HEADER + f"D{gfid}\0".encode())
            (self.day / gfid).replace(self.day / f"CHANGELOG.{moment}")
        with self.index.open("a") as index:
            index.write(f"/day/{'CHANGELOG' if gfid else 'changelog'}.{moment}\0")

    def read(self) -> list[str]:
        self.reader.scan()
        return [Path(name).read_text().split()[1] for name in self.reader.getchanges()]


@pytest.fixture
def brick(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Brick]:
    monkeypatch.chdir(tmp_path)  # The path of a socket must be short.
    with socket.socket(socket.AF_UNIX) as listener:
        listener.bind(f"{uuid.uuid4()}.sock")
        listener.listen()
        made = Brick(tmp_path, listener)
        with made.connection, made.reader._socket:
            yield made


def test_the_records_between_two_marks_are_read_once(brick: Brick, tmp_path: Path) -> None:
    for moment, gfid in ((1000, "a"), (1003, "b"), (1006, ""), (1009, "c"), (1012, "d")):
        brick.roll_over(moment, gfid)
    assert list(lines_between(str(tmp_path), 1003, 1012)) == [b"D b\n", b"D c\n"]
    assert list(lines_between(str(tmp_path), 1012, 1012)) == []


def test_each_changelog_is_read_once_and_none_beyond_the_limit(brick: Brick) -> None:
    for moment, gfid in ((1003, "a"), (1006, ""), (1009, "b"), (1050, "c")):
        brick.roll_over(moment, gfid)
    brick.limit = 1009
    assert [brick.read(), brick.read()] == [["a", "b"], []]
    brick.limit = math.inf
    assert brick.read() == ["c"]
    assert Index(brick.index).latest_before(1050) == 1009


def test_an_overwritten_changelog_is_reported_unless_it_was_read(
    brick: Brick, caplog: pytest.LogCaptureFixture
) -> None:
    for gfid in "ab":
        brick.roll_over(1003, gfid)
        assert brick.read() == [gfid]
    assert caplog.text == ""
    for gfid in "cd":
        brick.roll_over(1006, gfid)
    assert [brick.read(), brick.read()] == [["d"], []]
    assert caplog.text.count("has overwritten") == brick.skip.call_count == 1


@pytest.mark.parametrize("state", ["open", "closed"])
def test_an_overwritten_changelog_is_read_through_the_daemons_link(
    brick: Brick, tmp_path: Path, caplog: pytest.LogCaptureFixture, state: str
) -> None:
    def serve_volfile(now: float) -> None:
        with patch.object(changelog_links.time, "time", return_value=now):
            changelog_links.link_latest(str(tmp_path))

    brick.roll_over(1017, "earlier")
    serve_volfile(1017.5)
    brick.roll_over(1020, "a")
    if state == "open":  # It is linked in one minute and closed in the next.
        current = (brick.day / "CHANGELOG.1020").rename(tmp_path / CHANGELOGS / "CHANGELOG")
        serve_volfile(1019.9)
        current.rename(brick.day / "CHANGELOG.1020")
    brick.limit = 1019
    assert brick.read() == ["earlier"]
    if state == "closed":
        serve_volfile(1020.5)
    brick.roll_over(1020, "b")
    brick.limit = math.inf
    brick.reader.scan()
    assert [Path(name).read_text() for name in brick.reader.getchanges()] == ["D a\nD b\n"]
    assert caplog.text == ""


def test_the_reader_fails_when_its_brick_stops_or_its_history_is_too_short(brick: Brick) -> None:
    with pytest.raises(LookupError):
        brick.reader.history_changelog("", 996)
    brick.connection.close()
    with pytest.raises(ConnectionError, match="has stopped"):
        brick.read()


@pytest.mark.parametrize("then", ["nothing", "removed", "restarted"])
def test_the_reader_fails_when_a_multiplexed_brick_is_detached(brick: Brick, then: str) -> None:
    path = Path(brick.listener.getsockname())
    brick.listener.close()
    if then != "nothing":
        path.rename("old.sock")
    with socket.socket(socket.AF_UNIX) as successor:
        if then == "restarted":
            successor.bind(str(path))
            successor.listen()
        with pytest.raises(ConnectionError, match="has stopped"):
            brick.read()


def at(mark: int, *outages: tuple[int, int]) -> Report:
    return Report(synced=mark, outages=tuple(Outage(*each) for each in outages))


@pytest.mark.parametrize(
    ("first", "second", "choice"),
    [
        (at(100), at(100), None),
        (at(100, (100, 200)), at(150), Choice("second")),
        # The peers were rebooted one after the other, so their bricks take turns.
        (at(50, (100, 200)), at(50, (300, 400)), Choice("second", 300)),
        (at(50, (100, 200)), at(299, (300, 400)), Choice()),
        (at(299), at(299, (300, 400)), Choice("first")),
        # Both were offline at once, so the brick that returned first knows the most.
        (at(99, (100, 260)), at(99, (100, 200)), Choice("second", 0, Outage(100, 200))),
        # Both stopped just after the first had returned. Its second outage must not hold it back.
        (at(99, (80, 90), (100, 200)), at(99, (100, 260)), Choice("first", 0, Outage(99, 200))),
    ],
)
def test_a_brick_that_was_online_sends_the_changes_of_that_time(
    first: Report, second: Report, choice: Choice | None
) -> None:
    assert turns.choose({"first": first, "second": second}) == choice
