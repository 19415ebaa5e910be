"""The responses to `gluster`: glusterd's dicts, built from REST replies over real plans."""

import asyncio
import itertools
from collections.abc import Callable
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import msgspec
import pytest
from rest_kit import OTHER, PEER, Rest

from gd2raft.core.volumes.brick_facts import BrickFacts
from gd2raft.daemon.registry import registry
from gd2raft.features.quota.conf_file import HEADER
from gd2raft.features.quota.gluster_list import write
from gd2raft.features.quota.records import Bound, QuotaLimit
from gd2raft.gluster_cli import wire
from gd2raft.gluster_cli.get_state import brick_lines
from gd2raft.gluster_cli.server import GlusterCli
from gd2raft.gluster_cli.volume_info import described
from gd2raft.rest.schemas import BrickStatus, VolumeInfo
from gd2raft.sunrpc.backend import Caller, ConnectionInfo
from gd2raft.sunrpc.dict_codec import decode_text_dict, encode_dict
from gd2raft.sunrpc.xdr import Reader, Writer

pytestmark = pytest.mark.fast

PEERS, CREATE, INFO, START, SET, STATUS, LIST, GET, SNAPSHOT = 3, 4, 5, 8, 12, 27, 33, 41, 39
RESET = 20
MAX = 1 << 20


class Gluster:
    """The gluster command at the RPC level.

    `gluster(procedure, dict)` returns (op_ret, op_errno, op_errstr, dict).
    """

    def __init__(self, rest: Rest) -> None:
        keys = (f"key{n}" for n in itertools.count())
        context: Any = SimpleNamespace(has_glusterd_socket=False, view=rest.api.view)
        self.rest = rest
        self.cli: GlusterCli = rest.do(
            lambda: GlusterCli(
                registry().procedures,
                rest.api,
                rest.server.ask,
                lambda: next(keys),
                context,
                lambda *_: asyncio.sleep(0),
            )
        )

    def __call__(self, procedure: int, values: dict[str, str], **caller: Any) -> Any:
        return self.rest.wait(self.ask(procedure, values, **caller))

    async def ask(
        self,
        procedure: int,
        values: dict[str, str],
        *,
        unix: bool = True,
        gone: Callable[[], bool] = lambda: False,
    ) -> Any:
        info = ConnectionInfo(1, "", 0, "", is_local=unix, is_unix=unix)
        head = Writer().i32(int(values.get("flags", "0"))) if procedure == PEERS else Writer()
        args = bytes(head.opaque(encode_dict(values)))
        results = await self.cli.answer(Caller(info, gone), procedure, args)
        if results is None:
            return None
        reader = Reader(results)
        ret, errno = reader.i32(), reader.i32()
        text = "" if procedure == PEERS else reader.string(MAX)
        return ret, errno, text, decode_text_dict(reader.opaque(MAX))


@pytest.fixture
def gluster(rest: Rest) -> Gluster:
    return Gluster(rest)


def test_a_volume_is_described_as_glusterd_does(rest: Rest, gluster: Gluster) -> None:
    rest.create("arb", "/1", "/2", "/3", replica=3, arbiter=1, force=True)
    ret, _, _, reply = gluster(INFO, {"flags": "3"})
    options = {key for key in reply if ".option." in key}
    assert (ret, reply["volume0.opt_count"]) == (0, str(len(options)))
    assert "volume0.option.nfs.disable" in options
    shape = {
        "type": "2",
        "status": "0",
        "brick_count": "3",
        "dist_count": "3",
        "replica_count": "3",
        "arbiter_count": "1",
        "disperse_count": "0",
        "redundancy_count": "0",
        "thin_arbiter_count": "0",
        "snap_count": "0",
        "transport": "0",
        "brick1": "node1:/1",
        "brick1.uuid": PEER,
        "brick3.isArbiter": "1",
    }
    assert shape.items() <= {key.removeprefix("volume0."): reply[key] for key in reply}.items()
    assert gluster(INFO, {"flags": "3", "volname": "arb"}) == (0, 0, "", {"count": "0"}), "the end"
    refused = gluster(INFO, {"flags": "2", "volname": "nosuch"})
    assert refused == (-1, 30806, "Volume does not exist", {"count": "0"})


def test_glusterfs_11_counts_sets_where_10_counts_their_bricks(rest: Rest) -> None:
    made = rest.create("v1", *(f"/{n}" for n in range(6)), replica=3, force=True)
    info = msgspec.convert(made.json, VolumeInfo)
    assert [described(info, {}, v)["volume0.dist_count"] for v in (100000, 110000)] == ["3", "2"]


def test_this_peer_is_listed_last_in_the_pool_and_not_among_its_own_peers(gluster: Gluster) -> None:
    others = gluster(PEERS, {"flags": "1"})[3]
    assert (others["count"], others["friend1.hostname"], others["friend1.connected"]) == (
        "1",
        "node2",
        "1",
    )
    pool = gluster(PEERS, {"flags": "2"})[3]
    assert (pool["count"], pool["friend2.hostname"], pool["friend2.uuid"]) == (
        "2",
        "localhost",
        PEER,
    )
    assert pool["friend1.uuid"] == OTHER


def test_every_response_echoes_the_request(gluster: Gluster) -> None:
    """Without the echo, `volume set` fails silently."""
    create = {"volname": "v1", "bricks": " node1:/b ", "count": "1", "type": "0", "force": "1"}
    ret, _, _, reply = gluster(CREATE, create)
    assert ret == 0
    assert create.items() <= reply.items()
    assert len(reply["volume-id"]) == 36
    wrong = {"volname": "v1", "key1": "performance.io-cache", "value1": "maybe", "count": "2"}
    ret, errno, text, reply = gluster(SET, wrong)
    assert (ret, errno, reply) == (-1, 30800, wrong)
    assert text == "Error, Validation Failed"


@pytest.mark.parametrize(
    ("procedure", "values", "words"),
    [
        (CREATE, {"volname": "v1", "bricks": "node1:/x", "count": "1"}, "Volume v1 already exists"),
        (
            CREATE,
            {"volname": "v2", "bricks": "node9:/x", "count": "1"},
            "Host node9 is not in 'Peer in Cluster' state",
        ),
        (
            CREATE,
            {"volname": "v2", "bricks": "node1:/bricks/v1", "count": "1"},
            "Brick: node1:/bricks/v1 not available. Brick may be containing or be contained by an existing brick.",
        ),
        (START, {"volname": "nosuch"}, "Volume nosuch does not exist"),
        (9, {"volname": "v1"}, "Volume v1 is not in the started state"),
        (STATUS, {"volname": "v1", "cmd": "256"}, "Volume v1 is not started"),
        (
            SET,
            {"volname": "v1", "key1": "foo.bar", "value1": "1"},
            "option : foo.bar does not exist\nDid you mean dht.force-readdirp?",
        ),
        (GET, {"volname": "v1", "key": "foo.bar"}, "Did you mean dht.force-readdirp?"),
        (GET, {"volname": "v1", "key": "ping-timeot"}, "Did you mean ping-timeout?"),
        (
            SET,
            {"volname": "v1", "key1": "network.ping-timeout", "value1": "100000"},
            "'100000' in 'option ping-timeout 100000' is out of range [0 - 1013]",
        ),
        (
            SET,
            {"volname": "v1", "key1": "network.ping-timeout", "value1": "{a}"},
            'invalid time format "{a}" in "option ping-timeout"',
        ),
        (
            SET,
            {"volname": "all", "key1": "performance.io-cache", "value1": "on"},
            "Not a valid option for all volumes",
        ),
        (
            14,
            {"volname": "v1", "command": "5", "count": "1", "brick1": "node1:/x"},
            "Incorrect brick node1:/x for volume v1",
        ),
        (40, {"volname": "v1", "barrier": "maybe"}, "Failed to reconfigure barrier."),
        (2, {"hostname": "node9", "flags": "0"}, "node9 is not part of cluster"),
        (SNAPSHOT, {"type": "4", "snapname": "s9"}, "Snapshot (s9) does not exist"),
        (
            99,
            {},
            "gd2raft does not support this `gluster` command (procedure 99); see `gd2 --help` for an equivalent",
        ),
    ],
)
def test_refusals_use_glusterds_wording(
    rest: Rest, gluster: Gluster, procedure: int, values: dict[str, str], words: str
) -> None:
    rest.create("v1", force=True)
    ret, _, text, _ = gluster(procedure, values)
    assert (ret, text.partition("\nHint: ")[0]) == (-1, words)


def test_an_offline_brick_keeps_its_row_and_an_unknown_brick_has_none(
    rest: Rest, gluster: Gluster
) -> None:
    info = rest.create("v1", "/1", "/2", force=True).json
    rest.ask("POST", "/v1/volumes/v1/start", {})
    first = info["subvols"][0]["bricks"][0]["id"]
    rest.do(lambda: rest.api.facts.update({first: BrickFacts(online=False)}))
    reply = gluster(STATUS, {"volname": "v1", "cmd": "256"})[3]
    assert (reply["count"], reply["brick-index-max"]) == ("1", "1")
    assert (reply["brick0.path"], reply["brick0.status"], reply["brick0.pid"]) == ("/1", "0", "-1")
    assert "brick1.path" not in reply


def test_a_brick_is_found_however_its_slashes_are_typed(rest: Rest, gluster: Gluster) -> None:
    first = rest.create("v1", "/b/1", "/b/2", force=True).json["subvols"][0]["bricks"][0]["id"]
    rest.ask("POST", "/v1/volumes/v1/start", {})
    rest.do(lambda: rest.api.facts.update({first: BrickFacts(online=False)}))
    ret, _, _, reply = gluster(STATUS, {"volname": "v1", "cmd": "1280", "brick": "node1:/b//1/"})
    assert (ret, reply["brick0.path"]) == (0, "/b/1")


def test_a_reset_says_when_protected_options_stay(rest: Rest, gluster: Gluster) -> None:
    rest.create("v1", force=True)
    everything = {"volname": "v1", "key": "all"}
    assert gluster(RESET, everything)[:3] == (0, 0, "")
    gluster(SET, {"volname": "v1", "key1": "geo-replication.indexing", "value1": "on"})
    message = "All unprotected fields were reset. To reset the protected fields, use 'force'."
    assert gluster(RESET, everything)[:3] == (0, 0, message)
    assert gluster(RESET, {**everything, "force": "1"})[:3] == (0, 0, "")


def test_only_reads_are_allowed_over_tcp(rest: Rest, gluster: Gluster) -> None:
    rest.create("v1", force=True)
    assert gluster(LIST, {}, unix=False)[3] == {"count": "1", "volume0": "v1"}
    for procedure in set(range(1, 60)) - {3, 5, 26, 27, 29, 30, 33, 36}:
        assert gluster(procedure, {"volname": "v1"}, unix=False) is None


def test_a_command_that_the_user_abandoned_does_not_run_twice(rest: Rest, gluster: Gluster) -> None:
    rest.create("v1", force=True)
    before = len(rest.api.contexts)
    start = {"volname": "v1", "flags": "0"}

    async def twice() -> tuple[Any, Any]:
        rest.api.hang = asyncio.Event()
        left = asyncio.Event()
        first = asyncio.create_task(gluster.ask(START, start, gone=left.is_set))
        while len(rest.api.contexts) == before:  # noqa: ASYNC110
            await asyncio.sleep(0)
        left.set()
        second = asyncio.create_task(gluster.ask(START, start))
        await asyncio.sleep(0)
        rest.api.hang.set()
        return await first, await second

    first, second = rest.wait(twice())
    assert first == second
    assert first[0] == 0
    assert len(rest.api.contexts) == before + 1


def test_a_retry_after_the_first_attempt_finished_is_recognised_by_its_key(
    rest: Rest, gluster: Gluster
) -> None:
    rest.create("v1", force=True)
    wanted = {"volname": "v1", "key1": "performance.io-cache", "value1": "on"}
    gluster(SET, wanted, gone=lambda: True)
    gluster(SET, wanted)
    gluster(SET, wanted)
    given_up, tried_again, new = [c.idempotency_key for c in rest.api.contexts[-3:]]
    assert given_up == tried_again != new


def test_get_state_counts_the_clients_only_of_a_brick_that_has_some(rest: Rest) -> None:
    rest.create("v1", "/1", force=True)
    listed = msgspec.convert(rest.get("/v1/volumes/v1/bricks").json[0], BrickStatus)
    brick = msgspec.structs.replace(listed, online=True)
    answers = [{"client": [{}] * n} for n in (0, 2)]
    assert [brick_lines(brick, reply, PEER).get("client_count") for reply in answers] == [None, 2]


def test_texts_that_are_not_utf8_are_refused() -> None:
    sent = {"volname": b"\xff\0", "path": b"/\xe9\0"}
    values = wire.decode(START, bytes(Writer().opaque(encode_dict(sent))))
    assert wire.not_text(values, ("path",)) == "\\xff"
    assert wire.not_text(values, ("path", "volname")) == ""


@pytest.mark.parametrize("sent", [b" c:/ta ", b"\x90\xfe c:/ta ", b"c c:/ta \x95", b"c c:/t\x95"])
def test_uninitialized_memory_around_the_thin_arbiter_is_ignored(sent: bytes) -> None:
    line = b"volume create v replica 2 thin-arbiter 1 a:/v b:/v c:/ta force\0"
    request = Writer().opaque(encode_dict({"cmd-str": line, "ta-brick": sent}))
    assert wire.decode(CREATE, bytes(request))["ta-brick"] == "c:/ta"


def test_the_limits_of_a_volume_are_written_as_gluster_reads_them(tmp_path: Path) -> None:
    root = "00000000-0000-0000-0000-000000000001"
    limit = QuotaLimit(id=root, path="/", usage=Bound(hard=1), objects=Bound(hard=2))
    write(tmp_path / "vols" / "v1" / "quota.conf", [limit])
    gfid = bytes(15) + b"\1"
    written = (tmp_path / "vols" / "v1" / "quota.conf").read_bytes()
    assert written == HEADER + gfid + b"\1" + gfid + b"\2"
