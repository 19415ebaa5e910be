"""When a restore is refused, which peer carries it out, and when a command warns of last copies."""

import asyncio
from typing import Any

import msgspec
import pytest
from devices_kit import refused
from msgspec.structs import replace
from pool_kit import Pool, peer_id
from shapes_kit import shaped

from gd2cli.commands.kept_commands import IDS_AT_ONCE
from gd2raft.core import model
from gd2raft.core.amend import Departure
from gd2raft.core.copies.check_results import CheckProgress
from gd2raft.core.plan import NotFound, Plan, Refused
from gd2raft.features.check import records as checks
from gd2raft.features.kept import admission, commands, items, queries, records
from gd2raft.features.kept.items import Piece
from gd2raft.features.kept.rest import KeptPurge
from gd2raft.queries.kind import Answered
from gd2raft.rest.body import to_request

pytestmark = pytest.mark.fast

RESTORE = {"volume": "v", "id": "item"}


class Keepers(Pool):
    """A pool with one volume, whose peers list `pieces` as their kept copies."""

    def __init__(self, volume: model.Volume | None = None, *pieces: Piece) -> None:
        super().__init__(3)
        self.pieces = pieces
        self.store(model.volume_key("v"), volume or shaped())

    async def query_peers(self, _volume, _query, wanted, *, peers, timeout_s):
        page = queries.Pieces([each for each in self.pieces if each.brick == wanted["brick"]])
        return {peers[0]: Answered(value=msgspec.to_builtins(page))}

    def look_up(self, **fields: Any) -> commands.KeptRestore:
        request = commands.KeptRestore(**(RESTORE | fields))
        return asyncio.run(admission.ENTRIES[0].prepare(self, request))

    def planned(self, **fields: Any) -> records.Restore:
        (change,) = self.plan("kept-restore", **RESTORE, **fields).changes
        return msgspec.convert(change.record, records.Restore)


def piece(number: int, kind: str = "file", **fields: Any) -> Piece:
    return Piece(item="item", brick=f"b{number}", run="5-run", kind=kind, path="/a", at=1, **fields)


def test_the_peer_with_the_largest_copy_restores_unless_the_user_names_a_brick():
    pool = Keepers(shaped(), piece(1, size=1), piece(2, size=9), piece(3, size=5))
    assert (pool.look_up().path, pool.look_up().holder) == ("/a", peer_id(2))
    assert pool.look_up(source="node3:/b3").holder == peer_id(3)


def test_a_restore_needs_an_item_with_data_on_the_named_brick():
    pool = Keepers(shaped(), piece(1), piece(2, "stub"))
    assert pool.look_up(source="node1:/b1").holder == peer_id(1)
    with pytest.raises(Refused, match="node3:/b3 has not kept it"):
        pool.look_up(source="node3:/b3")
    with pytest.raises(NotFound):
        pool.look_up(id="other")
    with pytest.raises(Refused, match="neither holds any data"):
        Keepers(shaped(), piece(2, "stub")).look_up()


def test_nothing_is_restored_while_the_repair_that_kept_it_is_running():
    pool = Keepers(shaped(), piece(1))
    progress = CheckProgress(action="repair", started=5.0)
    run = checks.Run(volume="v", id="run", peer_id=peer_id(1), layout="", progress=progress)
    pool.store(checks.RUNS + "v", run)
    with pytest.raises(Refused, match="still running"):
        pool.look_up()
    pool.store(checks.RUNS + "v", replace(run, id="later"))
    assert pool.look_up().path == "/a"


@pytest.mark.parametrize(
    ("kind", "pieces", "is_restorable"),
    [
        ("replicate", [piece(1, "range")], True),
        ("replicate", [piece(1, "attributes")], True),
        ("replicate", [piece(1, "flags")], False),
        ("disperse", [piece(1, "range")], False),
        ("disperse", [piece(1, "attributes")], True),
        ("disperse", [piece(1, "fragment"), piece(2, "fragment")], True),
        ("disperse", [piece(1, "fragment"), piece(2, "stub")], False),
        ("disperse", [piece(1, "fragment"), piece(2, "fragment", block=1)], False),
    ],
)
def test_only_some_pieces_can_be_restored(kind, pieces, is_restorable):
    assert (items.obstacle(shaped(kind), pieces) == "") == is_restorable


def test_only_an_item_without_a_last_copy_expires():
    spare = items.Item("item", [piece(1), replace(piece(2), at=100)])
    assert spare.expires == 100 + 14 * 86400
    assert items.Item("item", [piece(1), piece(2, last=True)]).expires == 0


def test_a_restore_needs_a_writable_volume():
    read_only = Keepers(shaped(options={"features.read-only": "on"}))
    assert refused(read_only, "kept-restore", **RESTORE).code == "not-restorable"


def test_the_target_is_a_path_that_clients_can_use():
    pool = Keepers()
    longest = "/" + "/".join(["x" * 255] * 16)[:4094]
    for path in ("/lost+found/a", "/a/.shard", longest):
        assert pool.planned(to=path).to == path
    assert (pool.planned().to, pool.planned(to="//a/./b").to) == ("", "/a/b")
    for path in ("a", "/a/../b", "/.shard/a", "/.glusterfs", "/" + "x" * 256, longest + "x"):
        assert refused(pool, "kept-restore", **RESTORE, to=path).code == "bad-path"
    with pytest.raises(Refused):
        commands.restorable_volume(pool.view(), commands.KeptRestore(**RESTORE, to="/a\0"))


def test_the_source_is_a_brick_of_the_volume():
    pool = Keepers()
    assert (pool.planned().source, pool.planned(source="node2:/b2").source) == ("", "b2")
    for source in ("node1:/b2", "unknown:/b2"):
        with pytest.raises(NotFound):
            pool.planned(source=source)


def test_a_running_restore_is_replaced_only_if_its_peer_is_offline():
    pool = Keepers()
    assert pool.planned().peer_id == peer_id(1)
    running = pool.planned(holder=peer_id(2))
    pool.store(records.RESTORES + "v", replace(running, ended=1.0))
    assert pool.planned().item == "item"
    pool.store(records.RESTORES + "v", running)
    refusal = refused(pool, "kept-restore", **RESTORE)
    assert (refusal.code, refusal.http) == ("restore-running", 409)
    pool.online.remove(peer_id(2))
    assert pool.planned().item == "item"
    assert refused(pool, "kept-restore", **RESTORE, holder=peer_id(2)).code == "peer-offline"


@pytest.mark.parametrize(("number", "ended", "fails"), [(1, 0, True), (1, 9, False), (2, 0, False)])
def test_a_peer_that_leaves_fails_only_its_own_running_restore(number, ended, fails):
    pool = Keepers()
    pool.store(records.RESTORES + "v", replace(pool.planned(), ended=ended))
    changes = commands.follow_departure(pool.view(), Departure(peer_id(number), "", Plan()))
    assert [bool(change.record["error"]) for change in changes] == ([True] if fails else [])


def test_the_record_of_a_restore_is_deleted_with_its_volume():
    pool = Keepers()
    deletion = Plan(result={"volume": "v"})
    assert commands.delete_volume(pool.view(), None, deletion) == deletion
    pool.store(records.RESTORES + "v", pool.planned())
    (change,) = commands.delete_volume(pool.view(), None, deletion).changes
    assert (change.key, change.record) == (records.RESTORES + "v", None)


def test_a_purge_takes_as_many_ids_as_gd2_sends_at_once() -> None:
    ids = [f"{number:012x}" for number in range(IDS_AT_ONCE)]
    assert to_request(KeptPurge, {"volume": "v", "ids": ids}).ids == tuple(ids)
