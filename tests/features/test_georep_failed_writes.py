"""What a geo-replication worker records and reports when rsync fails."""

import logging
import subprocess
import sys

import msgspec
import pytest

from gd2raft.features.georep.programs.brick_files import Brick
from gd2raft.features.georep.programs.session_files import Notes, WorkerNotes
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

    def rsync(remote, names, log_err):
        transfers._rsync.errors = f"rsync: {failure} {NOT_CONNECTED}\n"
        return subprocess.CompletedProcess(names, 11)

    transfers.transfer(rsync, None, [f".gfid/{GFID}"])
    read = exit_with(notes, "rsync has failed")
    assert (GFID in read.rewrite) is is_write
    assert ("offline or have no room" in read.why_exited()) is is_write
