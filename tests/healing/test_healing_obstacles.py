"""The daemon removes what blocks self-heal, but no data and no mark that a heal still needs."""

import asyncio
import contextlib
import os
from types import SimpleNamespace

import pytest
from msgspec.structs import replace
from pool_kit import peer_id
from replicas_kit import Replicas

from gd2raft.brick.tree import GFID2PATH
from gd2raft.core.options.options import GRANULAR_HEAL
from gd2raft.core.volumes.brick_layout import handle_of
from gd2raft.core.volumes.volume_paths import ROOT_GFID
from gd2raft.gluster import brick_connection
from gd2raft.healing import half_created, marking, missing_links

pytestmark = [pytest.mark.fast, pytest.mark.root]

NAMES = (0, 0, 1)
ATTRIBUTES = (0, 2, 0)


@pytest.fixture
def replicas(tmp_path, monkeypatch) -> Replicas:
    """The second brick accuses the first one of missing a name in the root."""
    made = Replicas(tmp_path, monkeypatch, sets=2, options={GRANULAR_HEAL: "on"})
    made.accuse(2, "", 1, NAMES)
    return made


def remove_half_created(replicas: Replicas, *names: str) -> set[str]:
    """Return those of the missed names that the first brick still has afterwards."""
    for name in names:
        replicas.record_name(2, name)
    source = replicas.brick(2)
    context = replicas.context(2)
    gfids = ["00000000-0000-4000-8000-000000000002", ROOT_GFID]  # The first has no record.
    asyncio.run(half_created.remove_from_accused(context, replicas.volume, source, gfids))
    return {name for name in names if replicas.path(1, name).exists()}


def test_only_an_empty_file_without_a_gfid_that_clients_have_deleted_is_removed(replicas):
    for name in ("half", "complete", "on the source"):
        replicas.path(1, name).touch()
    for name in ("empty directory", "directory", ".trashcan"):
        replicas.path(1, name).mkdir()
    replicas.path(1, "data").write_text("x")
    replicas.path(1, "directory/file").touch()
    replicas.give_gfid(1, "complete")
    replicas.path(2, "on the source").touch()
    replicas.path(3, "half").touch()
    kept = {"data", "complete", "on the source", "directory", ".trashcan"}
    assert remove_half_created(replicas, "half", "empty directory", *kept) == kept
    assert replicas.path(3, "half").exists(), "nobody accuses that brick"


def test_a_file_that_the_running_brick_has_created_stays(replicas):
    replicas.path(1, "new").touch()
    replicas.started_at = replicas.path(1, "new").stat().st_ctime
    assert remove_half_created(replicas, "new") == {"new"}


def test_a_name_that_leads_into_another_directory_is_ignored(replicas):
    replicas.path(1, "directory").mkdir()
    replicas.path(1, "directory/file").touch()
    client = replicas.volume.pending_name(replicas.brick(1))
    wanted = half_created.Deletions([half_created.Deleted(client, ROOT_GFID, b"directory/file")])
    asyncio.run(half_created.REMOVE.send(replicas.context(2), replicas.volume, wanted))
    assert replicas.path(1, "directory/file").exists()


def add_link(replicas: Replicas, number: int) -> None:
    link = replicas.path(number, "link")
    link.symlink_to("target")
    replicas.give_gfid(number, "link")
    os.setxattr(link, f"{GFID2PATH}0", f"{ROOT_GFID}/link".encode(), follow_symlinks=False)


def unblock(replicas: Replicas, earlier: missing_links.Search) -> missing_links.Search:
    context = replicas.context(2)
    return asyncio.run(missing_links.unblock(context, replicas.volume, replicas.brick(2), earlier))


@pytest.mark.parametrize("count", [1, 2])
def test_the_mark_of_a_missing_link_is_removed_once_it_has_stopped_changing(replicas, count):
    add_link(replicas, 2)
    replicas.record_name(2, "link")
    replicas.accuse(2, "link", 1, (0, count, 0))
    replicas.accuse(2, "link", 3, ATTRIBUTES)
    search = unblock(replicas, missing_links.Search())
    assert replicas.accused_by(2, "link") == {1: (0, count, 0), 3: ATTRIBUTES}
    unblock(replicas, search)
    assert replicas.accused_by(2, "link") == {3: ATTRIBUTES}


@pytest.mark.parametrize(
    "reason", ["exists", "offline", "not mounted", "not on record", "marked again", "regular file"]
)
def test_the_mark_stays_unless_the_heal_of_the_directory_will_create_the_link(replicas, reason):
    if reason == "regular file":
        replicas.path(2, "link").touch()
        replicas.give_gfid(2, "link")
        os.setxattr(replicas.path(2, "link"), f"{GFID2PATH}0", f"{ROOT_GFID}/link".encode())
    else:
        add_link(replicas, 2)
    replicas.accuse(2, "link", 1, ATTRIBUTES)
    replicas.record_name(2, "other" if reason == "not on record" else "link")
    search = unblock(replicas, missing_links.Search())
    if reason == "exists":
        add_link(replicas, 1)
    elif reason == "offline":
        replicas.offline = {1}
    elif reason == "not mounted":
        replicas.path(1, handle_of(ROOT_GFID)).unlink()
    elif reason == "marked again":
        replicas.accuse(2, "link", 1, ATTRIBUTES)
    before = replicas.accused_by(2, "link")
    unblock(replicas, search)
    assert replicas.accused_by(2, "link") == before != {}


def mark_unrecorded(replicas: Replicas) -> list[dict[int, tuple[int, ...]]]:
    replicas.record_name(2, "file")
    context = replicas.context(2)
    asyncio.run(marking.mark_unrecorded(context, replicas.volume, replicas.brick(2), [ROOT_GFID]))
    return [replicas.accused_by(number) for number in (1, 2, 3, 4)]


def test_only_a_source_without_a_record_asks_for_the_full_heal_of_a_directory(replicas):
    assert mark_unrecorded(replicas) == [{}, {1: NAMES}, {1: marking.ALL_NAMES}, {}]


def test_a_heal_that_is_not_granular_needs_no_further_mark(replicas):
    replicas.volume = replace(replicas.volume, options={})
    assert mark_unrecorded(replicas) == [{}, {1: NAMES}, {}, {}]


def test_a_peer_marks_only_its_own_bricks_in_the_set_of_the_source(replicas):
    replicas.accuse(5, "", 4, NAMES)
    replicas.record_name(5, "file")
    for offline, expected in (({6}, {}), (set(), {4: marking.ALL_NAMES})):
        replicas.offline = offline
        context = replicas.context(5)
        source = replicas.brick(5)
        asyncio.run(marking.mark_unrecorded(context, replicas.volume, source, [ROOT_GFID]))
        assert (replicas.accused_by(3), replicas.accused_by(6)) == ({}, expected)


def test_a_root_becomes_a_source_on_request_and_that_can_be_undone(replicas):
    clients = [replicas.volume.pending_name(replicas.brick(1))]
    for remove, expected in ((False, {1: (1, 1, 1)}), (True, {})):
        wanted = marking.Marking(brick=replicas.brick(3).path, clients=clients, remove=remove)
        asyncio.run(
            marking.REPLICA_ROOT.send(replicas.context(1), None, wanted, peers=[peer_id(3)])
        )
        assert replicas.accused_by(3) == expected


def test_a_peer_marks_only_those_of_its_fragments_that_were_named(tmp_path, monkeypatch):
    marked = []

    @contextlib.asynccontextmanager
    async def connected(_context, _volume, brick, _lifetime_s):
        async def add_to_counters(gfid, deltas, *, wide):
            marked.append((brick.index, gfid, deltas, wide))

        yield SimpleNamespace(add_to_counters=add_to_counters)

    dispersed = Replicas(tmp_path, monkeypatch, kind="disperse")
    monkeypatch.setattr(brick_connection, "connected", connected)
    for number, expected in ((1, []), (2, [1])):
        context = dispersed.context(number)
        reply = marking.DIRTY_ROOT.answer(context, dispersed.volume, marking.Sources([1, 2]))
        assert asyncio.run(reply).indices == expected
    assert marked == [(1, ROOT_GFID, marking.DIRTY, True)]
