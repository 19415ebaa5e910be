"""What a geo-replication worker records and reports when rsync fails or the worker crashes."""

import logging
import subprocess
import sys

import msgspec
import pytest

from gd2raft.features.georep.programs import names
from gd2raft.features.georep.programs.brick_files import Brick
from gd2raft.features.georep.programs.delivery import Found
from gd2raft.features.georep.programs.session_files import Notes, WorkerNotes, reset_notes
from gd2raft.features.georep.programs.transfers import Transfers

pytestmark = pytest.mark.fast

GFID = "55bf8f61-0d42-4167-ae90-6bdcad1f4740"
NOT_CONNECTED = f'"/volume/.gfid/{GFID}": Transport endpoint is not connected (107)'


@pytest.fixture
def notes(tmp_path, monkeypatch):
    arguments = ["-c", str(tmp_path / "gsyncd.conf"), "--resource-remote", "secondary"]
    monkeypatch.setattr(sys, "argv", arguments)
    (tmp_path / "launch.json").write_text('{"xattr_prefix": "trusted.session"}')
    return Notes(Brick(str(tmp_path)))


def exit_with(notes, error):
    """Log gsyncd's last error, and return what the daemon then reads."""
    notes.emit(logging.makeLogRecord({"levelno": logging.ERROR, "msg": error}))
    return msgspec.json.decode(notes.path.read_bytes(), type=WorkerNotes)


def test_the_cause_of_an_earlier_exit_does_not_hide_a_later_error(notes):
    notes.explain("cannot copy /f")
    assert exit_with(notes, "rsync has failed").why_exited() == "cannot copy /f"
    restarted = exit_with(Notes(notes.brick), "No space left")
    assert restarted.why_exited() == "No space left; before that: cannot copy /f"


@pytest.mark.parametrize(
    ("failure", "is_write"),
    [("[receiver] write failed on", True), ("[sender] read errors mapping", False)],
)
def test_a_file_is_sent_whole_after_a_write_to_it_had_no_quorum(notes, failure, is_write):
    transfers = Transfers(notes, lambda: False)

    def rsync(remote, files, log_err):
        transfers._rsync.errors = f"rsync: {failure} {NOT_CONNECTED}\n"
        return subprocess.CompletedProcess(files, 11)

    transfers.transfer(rsync, None, [f".gfid/{GFID}"])
    read = exit_with(notes, "rsync has failed")
    assert (GFID in read.rewrite) is is_write
    assert ("offline or have no room" in read.why_exited()) is is_write


class Secondary:
    """Two directories, whose connection breaks after a number of renames."""

    def __init__(self, renames_left):
        self.owners = {"parent/x": "one", "parent/y": "two"}
        self.renames_left = renames_left

    def look_up(self, wanted):
        return [Found(name, self.owners[name], True) for name in wanted if name in self.owners]

    def change_names(self, renames):
        for each in renames:
            self.flush()
            assert each["entry1"] not in self.owners
            self.owners[each["entry1"]] = self.owners.pop(each["entry"])

    def flush(self):
        self.renames_left -= 1
        if self.renames_left < 0:
            raise ConnectionError


@pytest.mark.parametrize("renames", range(4))
def test_the_next_worker_finishes_an_interrupted_swap_of_directories(notes, monkeypatch, renames):
    primary = {"parent/x": "two", "parent/y": "one"}
    monkeypatch.setattr(names, "owner_of", primary.get)
    secondary = Secondary(renames)
    with pytest.raises(ConnectionError):
        names.swap_directories(secondary, notes, "one", "parent/x", "parent/y")
    reset_notes(notes.brick.path)
    secondary.renames_left = 9
    names.finish_swap(secondary, successor := Notes(notes.brick))
    assert (secondary.owners, successor.state.swap) == (primary, ())
