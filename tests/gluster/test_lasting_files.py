"""The narrow rule tells the descriptor of self-heal from those of a database."""

import asyncio
import errno
import os
import uuid
from types import SimpleNamespace

import pytest

from gd2raft.core.volumes.open_files import OpenFile, OpenFiles
from gd2raft.features.share import records as share_records
from gd2raft.gluster import descriptors
from gd2raft.gluster.evidence import lasting_files, open_files

GFID = "0b0e6e1c-5f0c-4a57-9a0e-3f1d2c4b5a69"
HEALER = {"20": os.O_RDWR}
DATABASE = {"21": os.O_RDWR}
LOG = {"21": os.O_WRONLY | os.O_APPEND}
OTHER_HEALER = {"22": os.O_RDWR}


class Brick:
    """A connection to a brick on which no program holds a lock, and self-heal has the file's."""

    login = SimpleNamespace(subvolume="v-replicate-0")

    def __init__(self, healing: list[bool]) -> None:
        self._healing = iter(healing)

    async def try_locks(self, locks):
        is_healing = next(self._healing)
        return [errno.EAGAIN if is_healing else 0 for _ in locks]

    async def unlock(self, *locks):
        pass

    async def program_locks(self, gfids):
        return {}


THROUGHOUT, LATER, EARLIER = [True, True, True], [False, True, True], [True, False, False]
CASES = {
    "self-heal alone": (HEALER, HEALER, THROUGHOUT, False),
    "self-heal that ends after the second look": (HEALER, HEALER, [True, True, False], False),
    "a second healer that gives up": (HEALER | OTHER_HEALER, HEALER, THROUGHOUT, False),
    "one healer after another": (HEALER, OTHER_HEALER, [True, False, True], False),
    "a log": (HEALER | LOG, HEALER | LOG, THROUGHOUT, False),
    "a database": (HEALER | DATABASE, HEALER | DATABASE, THROUGHOUT, True),
    "a database whose heal begins": (DATABASE, HEALER | DATABASE, LATER, True),
    "a database whose heal ends": (HEALER | DATABASE, DATABASE, EARLIER, True),
}


@pytest.mark.parametrize(("first", "second", "healing", "is_harmed"), CASES.values(), ids=CASES)
def test_a_healed_file_counts_only_if_a_program_keeps_it_open_too(
    monkeypatch, first, second, healing, is_harmed
):
    async def look(path, pid, until, wanted=None):
        return {GFID: second}

    monkeypatch.setattr(lasting_files, "_look", look)
    volume = SimpleNamespace(kind="replicate", options={})
    long_ago = -lasting_files.LASTING_S
    following = lasting_files._follow(Brick(healing), volume, "/brick", 1, {GFID: first}, long_ago)
    assert (GFID in asyncio.run(following).files) == is_harmed


@pytest.mark.parametrize(("later", "is_log"), [(LOG, True), (LOG | HEALER, False), ({}, False)])
def test_a_log_is_recognized_between_two_short_heals(monkeypatch, later, is_log):
    async def watch():
        until = lasting_files.loop_time() + 2 * lasting_files.POLL_S
        return await lasting_files._watch_writers("/brick", 1, {GFID: LOG | HEALER}, until)

    monkeypatch.setattr(descriptors, "with_flags", lambda *_: {GFID: later})
    assert (GFID in asyncio.run(watch())) == is_log


@pytest.mark.parametrize(
    ("on_other_brick", "awaited", "is_harmed"),
    [
        (LOG, [], False),
        (LOG, [GFID], True),
        (LOG | {"22": os.O_RDWR}, [], True),
        ({"21": os.O_RDONLY}, [], True),
    ],
    ids=["a log", "an awaited lock", "a database too", "a backup of a database"],
)
def test_a_replica_without_the_descriptor_of_a_log_does_not_make_it_a_database(
    on_other_brick, awaited, is_harmed
):
    write_only = list(lasting_files._write_only({GFID: on_other_brick}))
    replies = {
        "returned": open_files.Found(OpenFiles(files={GFID: OpenFile("/f")}), [], awaited=awaited),
        "other": open_files.Found(OpenFiles(), [], write_only=write_only),
    }
    parts = open_files._without_harmless(SimpleNamespace(bricks=list), replies, (), ())
    assert any(GFID in part.files for part in parts) == is_harmed


@pytest.mark.parametrize(
    ("volume", "path", "has_shares", "is_harmed"),
    [
        ("gluster_shared_storage", "/ctdb/lock", True, False),
        ("gluster_shared_storage", "/ctdb/lock", False, True),
        ("gluster_shared_storage", "/db", True, True),
        ("data", "/ctdb/lock", True, True),
    ],
    ids=["our CTDB", "the site's own CTDB", "a database beside it", "another volume"],
)
def test_only_the_cluster_lock_that_the_daemons_take_again_is_no_harm(
    monkeypatch, volume, path, has_shares, is_harmed
):
    async def send(*_, **__):
        found = open_files.Found(OpenFiles(files={GFID: OpenFile(path)}), [])
        return SimpleNamespace(values={"peer": found})

    monkeypatch.setattr(open_files, "QUERY", SimpleNamespace(send=send))
    view = SimpleNamespace(reader={share_records.SETUP: b""} if has_shares else {})
    surveyed = SimpleNamespace(name=volume, bricks=list, subvols=())
    context = SimpleNamespace(view=lambda: view)
    found = asyncio.run(open_files.survey(context, surveyed, lasting=True))
    assert (GFID in found.files) == is_harmed


@pytest.mark.parametrize(
    ("mode", "is_seen"), [(0o644, True), (0o1777, True), (0o3644, False), (0o1000, False)]
)
def test_only_the_modes_of_a_mover_hide_an_open_file(tmp_path, monkeypatch, mode, is_seen) -> None:
    monkeypatch.setattr(os, "getxattr", lambda *_: uuid.UUID(GFID).bytes)  # That needs root.
    with (tmp_path / "db").open("w+b") as file:
        (tmp_path / "handle").hardlink_to(tmp_path / "db")
        os.fchmod(file.fileno(), mode)
        assert (GFID in descriptors.with_flags(os.getpid(), str(tmp_path))) == is_seen
