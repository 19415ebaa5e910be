"""An initial state and a request for every command, for the tests that interrupt them all.

A command without an example fails test_interrupted.py. Add a line to EXAMPLES when you add a
command.
"""

import uuid
from collections.abc import Callable
from typing import Any, NamedTuple

import georep_examples
import msgspec

from gd2raft.commands.hooked import hooked
from gd2raft.core import hooks, model
from gd2raft.core.glusterd import takeover
from gd2raft.core.kv import ABSENT, Commit, Expect, KeyValueState, Operation, Put
from gd2raft.core.plan import Change, Ids, Plan, View, make_commit, put
from gd2raft.core.pool.feature_levels import FEATURE_LEVEL
from gd2raft.core.restored_bricks import brick_lists, restored_copies
from gd2raft.core.restored_bricks.generations import Generation, Rollback, emptied
from gd2raft.core.security import volume_authority
from gd2raft.core.storage import devices
from gd2raft.core.transactions.phases import Leftover, Phase, Transaction, Undo
from gd2raft.core.volumes import jobs
from gd2raft.daemon.registry import commands, registry
from gd2volgen.tables import option_table

PEERS = tuple(f"{i}{i}{i}{i}{i}{i}{i}{i}-1111-4111-8111-111111111111" for i in (1, 2, 3))
INITIATOR = PEERS[0]
STUCK = "99999999-1111-4111-8111-111111111111"
OPTIONS = option_table()
TWO_BRICKS: dict[str, Any] = {
    "name": "v1",
    "bricks": ["node1:/b1", "node2:/b1"],
    "replica": 2,
    "force": True,
}
GROUP: dict[str, Any] = {
    "name": "mine",
    "options": [{"name": "performance.io-cache", "onvalue": "on"}],
}
TOKEN = {"user": "ann", "digest": "ab" * 32}
USER = {"name": "ann", "role": "viewer"}
ALERT = {"url": "https://alerts.example.com/a"}
HOOK = {"url": "https://alerts.example.com/gluster"}
FOUND = {
    "id": "44444444-1111-4111-8111-111111111111", "pool": "", "address": "node4:24008", "hostname": "node4", "client_address": "node4:24007",
    "op_version_min": model.OP_VERSION_MIN, "op_version_max": model.OP_VERSION, "steps": registry().abilities,
}  # fmt: skip
FOUND_TOO = {
    **FOUND, "id": "55555555-1111-4111-8111-111111111111", "address": "node5:24008", "hostname": "node5", "client_address": "node5:24007",
}  # fmt: skip

AT_NODE2 = {**FOUND, "address": "node2:24008", "hostname": "node2", "client_address": "node2:24007"}


class Example(NamedTuple):
    """`given` builds the initial state from commands with their requests, or functions of the
    state.
    """

    request: dict[str, Any]
    given: tuple[tuple[str, dict[str, Any]] | Callable[[KeyValueState], None], ...] = ()


def layouts_have_changed(state: KeyValueState) -> None:
    ((key, item),) = state.list(jobs.JOBS)
    job = msgspec.structs.replace(model.load(key, item.value, jobs.Job), layouts_changed=True)
    state.apply(Operation(commit=Commit((), (Put(key, model.dump(job)),))))


def a_stuck_transaction(state: KeyValueState) -> None:
    """Add a create that could not be undone, with its lock."""
    plan = planned("volume-create", {**TWO_BRICKS, "name": "lost"}, state)[0]
    record = Transaction(
        id=STUCK, command="volume-create", phase=Phase.STUCK, plan=msgspec.to_builtins(plan), initiator=INITIATOR, started=1.0,
        problems=({"peer": PEERS[1], "step": "brick.prepare", "error": "gone", "hint": "", "kind": "unreachable"},),
    )  # fmt: skip
    lock = model.Lock(transaction=STUCK, owner="someone", command="volume-create", since=1.0)
    puts = (
        Put(model.TRANSACTIONS + STUCK, model.dump(record)),
        *(Put(model.lock_key(name), model.dump(lock)) for name in plan.locks),
    )
    apply(state, Commit(put=puts))


def scripts_everywhere(state: KeyValueState) -> None:
    """Give every peer hook scripts for every operation."""
    names = tuple(
        f"{operation}/{when}" for operation in hooks.OPERATIONS for when in ("pre", "post")
    )
    records = [msgspec.structs.replace(peer, hooks=names) for peer in model.View(state).peers()]
    apply(
        state,
        Commit(
            put=(*(Put(model.peer_key(r.id), model.dump(r)) for r in records), Put("peers", b"1"))
        ),
    )


def an_undo_left_to_node3(state: KeyValueState) -> None:
    undo = (Undo(kind="brick.prepare", arguments={}, error="gone"),)
    key = model.leftovers_prefix(PEERS[2]) + STUCK
    apply(
        state,
        make_commit(
            state,
            (),
            (
                Change(
                    key,
                    msgspec.to_builtins(
                        Leftover(transaction=STUCK, command="c", since=1.0, undo=undo)
                    ),
                ),
            ),
        ),
    )


def rolled_back(state: KeyValueState) -> None:
    """Record that the second brick of v1 is kept offline."""
    brick = list(View(state).volume("v1").bricks())[1]
    suspect = restored_copies.RestoredCopy(
        volume="v1", rollback=Rollback(lacks=Generation(), held=True)
    )
    record = model.dump(restored_copies.RestoredCopies(bricks={brick.id: suspect}))
    apply(state, Commit(put=(Put(restored_copies.key_of(brick.peer_id), record),)))


def later_brick_list(state: KeyValueState) -> None:
    """Record that the bricks of v1 were refilled after the pool's export."""
    volume = View(state).volume("v1")
    found = brick_lists.of_volume(View(state), volume.with_bricks(emptied), 0.0)
    record = model.dump(brick_lists.Discovery(name="v1", found=found))
    apply(state, Commit(put=(Put(brick_lists.key_of(volume), record),)))


def with_authority(state: KeyValueState) -> None:
    record = volume_authority.Authority(name="ab")
    apply(state, Commit(put=(Put(volume_authority.KEY, model.dump(record)),)))


def taken_over(state: KeyValueState) -> None:
    """Mark all peers as taken over from glusterd and able to return to it."""
    record = takeover.Takeover(glusterds=())
    state.apply(Operation(commit=Commit(put=(Put(takeover.KEY, model.dump(record)),))))


def device_of(number: int) -> devices.Device:
    """Return the device of peer `number`."""
    return devices.Device(
        id=f"{number:032x}",
        peer_id=PEERS[number - 1],
        path="/disk",
        provisioner="loop",
        size=10 << 30,
        mounts=f"/mounts/{number}",
    )


def devices_everywhere(state: KeyValueState) -> None:
    changes = tuple(
        put(View(state), devices.device_key(d.id), d) for d in map(device_of, (1, 2, 3))
    )
    apply(state, make_commit(state, (), changes))


def quota_of_an_old_cluster(state: KeyValueState) -> None:
    """Enable quota as an old pool did, which counts only bytes."""
    volume = View(state).volume("v1")
    assert volume is not None
    old = msgspec.structs.replace(
        volume, options={**volume.options, "features.quota": "on"}, quota_version=1
    )
    apply(state, make_commit(state, (), (put(View(state), model.volume_key("v1"), old),)))


CREATED = ("volume-create", TWO_BRICKS)
STARTED = ("volume-start", {"volume": "v1"})
SMB, SHARE = {"addresses": ["192.0.2.50/24"]}, {"name": "s", "volume": "v1"}
ANN = {"name": "ann", "password": "hush"}
SERVING = (("share-setup", SMB),)
STAFF = {"name": "staff", "members": []}
SHARING = (*SERVING, CREATED, STARTED, ("share-add", SHARE))
SPREAD = (
    "volume-create",
    {"name": "v1", "bricks": ["node1:/b1", "node2:/b1", "node3:/b1"], "force": True},
)
BRICK_2 = {"volume": "v1", "peerid": "node2", "path": "/b1"}
REPLACED = {
    "volume": "v1",
    "src-peerid": "node2",
    "src-brickpath": "/b1",
    "dst-peerid": "node3",
    "dst-brickpath": "/b1",
    "force": True,
}
IN_MAINTENANCE = ("peer-maintenance-enter", {"peer": "node2", "force": True})
ZONED = tuple(("peer-edit", {"peer": name, "zone": "b"}) for name in ("node2", "node3"))
ZONE_IN_MAINTENANCE = ("zone-maintenance-enter", {"zone": "b", "force": True})
DRAINED = ("peer-drain", {"peers": ["node2", "node3"]})
SNAPSHOT_READY = (CREATED, STARTED)
SNAPSHOT = ("snapshot-create", {"volname": "v1", "snapname": "s1"})
S1 = {"snapshot": "s1"}
ACTIVATING = ("snapshot-config", {"activate-on-create": True})
SCHEDULED = ("snapshot-schedule", {"volume": "v1", "daily": 7})
CHECKING = ("volume-check", {"volume": "v1", "deep": True})
CHECK_SCHEDULED = ("check-schedule", {"volume": "v1", "deep": "monthly"})
QUOTA = ("quota-enable", {"volume": "v1"})
DIRECTORY = "8f1274b3-fe82-4b68-abd1-f5ce10f68c2b"
LIMITED = ("quota-limit", {"volume": "v1", "path": "/d", "size": "10MB", "gfid": DIRECTORY})
ROOT_LIMITED = (
    "quota-limit",
    {"volume": "v1", "path": "/", "size": "1GB", "gfid": "00000000-0000-0000-0000-000000000001"},
)
LEAVING = {"volume": "v1", "bricks": ["node3:/b1"]}

DEVICE = {"peer": "node2", "device": device_of(2).id}
SIZED = ("volume-create", {"name": "v1", "size": 2 << 30})
MOVABLE = (
    devices_everywhere,
    ("volume-create", {**SIZED[1], "replica": 2, "limit-peers": ["node1", "node2"]}),
    *(
        (
            "device-tags",
            {
                "peer": peer,
                "device": device_of(number).id,
                "change-type": "set",
                "tags": {"a": "b"},
            },
        )
        for number, peer in ((2, "node2"), (3, "node3"))
    ),
)
MOVING = ("volume-move", {"volume": "v1", "tags": {"a": "b"}})

BITROT = ("bitrot-enable", {"volume": "v1"})

EXAMPLES: dict[str, tuple[Example, ...]] = {
    **{
        name: (Example(request, (CREATED, STARTED, *given)),)
        for name, (request, given) in georep_examples.REQUESTS.items()
    },
    "bitrot-disable": (Example({"volume": "v1"}, (CREATED, STARTED, BITROT)),),
    "bitrot-edit": (
        Example({"volume": "v1", "signing-time": 10, "scrub": "pause"}, (CREATED, STARTED, BITROT)),
    ),
    "bitrot-enable": (Example({"volume": "v1"}, (CREATED, STARTED)),),
    "client-rekey": (Example({"action": "start"}, (with_authority,)),),
    "peer-drain": (Example(DRAINED[1]),),
    "peer-drain-cancel": (Example(DRAINED[1], (DRAINED,)),),
    "cluster-rekey": (Example({}),),
    "peer-maintenance-enter": (Example(IN_MAINTENANCE[1]),),
    "peer-maintenance-exit": (Example({"peer": "node2"}, (IN_MAINTENANCE,)),),
    "zone-maintenance-enter": (Example(ZONE_IN_MAINTENANCE[1], ZONED),),
    "zone-maintenance-exit": (Example({"zone": "b"}, (*ZONED, ZONE_IN_MAINTENANCE)),),
    "cluster-voters": (Example({"voters": 3}),),
    "takeover-back": (Example({"peer": "node1"}, (taken_over,)),),
    "takeover-finish": (Example({}, (taken_over,)),),
    "cluster-reset": (
        Example(
            {"all": True}, (("cluster-set", {"options": {"cluster.server-quorum-ratio": "51%"}}),)
        ),
    ),
    "client-allow": (Example({"addresses": ["10.0.0.0/24"]}),),
    "client-remove": (Example({"addresses": ["*"]}, (CREATED, STARTED)),),
    "volume-client-allow": (Example({"volume": "v1", "addresses": ["10.0.0.7"]}, (CREATED,)),),
    "volume-client-remove": (Example({"volume": "v1", "addresses": ["*"]}, (CREATED, STARTED)),),
    "cluster-set": (Example({"options": {"cluster.server-quorum-ratio": "51%"}}),),
    "device-add": (Example({"peer": "node2", "device": "/disk", "provisioner": "loop"}),),
    "device-adopt": (
        Example(
            {**DEVICE, "dst-peerid": "node3", "dst-path": "/moved", "force": True},
            (devices_everywhere, SIZED),
        ),
    ),
    "device-edit": (Example({**DEVICE, "state": "failed"}, (devices_everywhere,)),),
    "device-remove": (Example(DEVICE, (devices_everywhere,)),),
    "device-resync": (Example(DEVICE, (devices_everywhere,)),),
    "device-tags": (
        Example({**DEVICE, "change-type": "set", "tags": {"tier": "gold"}}, (devices_everywhere,)),
    ),
    "peer-add": (Example({"addresses": ["node4"], "found": FOUND}),),
    "peers-add": (
        Example(
            {
                "peers": [{"addresses": ["node4"]}, {"addresses": ["node5"]}],
                "found": [FOUND, FOUND_TOO],
            }
        ),
    ),
    "peer-edit": (Example({"peer": "node2", "zone": "z"}),),
    "peer-replace": (
        Example({"peer": "node2", "addresses": ["node2"], "found": AT_NODE2}, (CREATED, STARTED)),
        Example(
            {"peer": "node2", "addresses": ["node2"], "found": AT_NODE2, "force": True},
            (CREATED, STARTED),
        ),
    ),
    "peer-remove": (
        Example({"peer": "node3"}),
        Example({"peer": "node3"}, (an_undo_left_to_node3,)),
        Example({"peer": "node3", "force": True}, (devices_everywhere,)),
    ),
    "quota-disable": (Example({"volume": "v1"}, (CREATED, STARTED, QUOTA, LIMITED)),),
    "quota-edit": (Example({"volume": "v1", "soft-timeout": "30s"}, (CREATED, STARTED, QUOTA)),),
    "snapshot-create": (
        Example(SNAPSHOT[1], SNAPSHOT_READY),
        Example(SNAPSHOT[1], (*SNAPSHOT_READY, ACTIVATING)),
    ),
    "snapshot-activate": (Example(S1, (*SNAPSHOT_READY, SNAPSHOT)),),
    "snapshot-deactivate": (Example(S1, (*SNAPSHOT_READY, ACTIVATING, SNAPSHOT)),),
    "snapshot-delete": (Example(S1, (*SNAPSHOT_READY, ACTIVATING, SNAPSHOT)),),
    "snapshot-clone": (Example({**S1, "clonename": "v2"}, (*SNAPSHOT_READY, SNAPSHOT)),),
    "snapshot-restore": (
        Example(S1, (*SNAPSHOT_READY, SNAPSHOT, ("volume-stop", {"volume": "v1"}))),
    ),
    "snapshot-config": (Example(ACTIVATING[1]),),
    "snapshot-schedule": (Example(SCHEDULED[1], SNAPSHOT_READY),),
    "snapshot-unschedule": (Example({"volume": "v1"}, (*SNAPSHOT_READY, SCHEDULED)),),
    "volume-check": (Example(CHECKING[1], SNAPSHOT_READY),),
    "volume-repair": (Example({"volume": "v1", "paths": ["/file"]}, SNAPSHOT_READY),),
    "volume-check-stop": (Example({"volume": "v1"}, (*SNAPSHOT_READY, CHECKING)),),
    "kept-restore": (Example({"volume": "v1", "id": "0123456789ab"}, SNAPSHOT_READY),),
    "check-schedule": (Example(CHECK_SCHEDULED[1], SNAPSHOT_READY),),
    "check-unschedule": (Example({"volume": "v1"}, (*SNAPSHOT_READY, CHECK_SCHEDULED)),),
    "quota-enable": (Example({"volume": "v1"}, (CREATED, STARTED)),),
    "quota-inodes-enable": (
        Example({"volume": "v1"}, (CREATED, STARTED, quota_of_an_old_cluster)),
    ),
    "quota-limit": (
        Example(LIMITED[1], (CREATED, STARTED, QUOTA)),
        Example(
            {"volume": "v1", "path": "/d", "objects": 10, "gfid": DIRECTORY},
            (CREATED, STARTED, QUOTA, LIMITED),
        ),
    ),
    "quota-remove": (
        Example(
            {"volume": "v1", "path": "/d", "gfid": DIRECTORY}, (CREATED, STARTED, QUOTA, LIMITED)
        ),
    ),
    "rebalance-start": (Example({"volume": "v1"}, (SPREAD, STARTED)),),
    "volume-refresh-layouts": (
        Example(
            {"volume": "v1"},
            (SPREAD, STARTED, ("rebalance-start", {"volume": "v1"}), layouts_have_changed),
        ),
    ),
    "rebalance-stop": (
        Example({"volume": "v1"}, (SPREAD, STARTED, ("rebalance-start", {"volume": "v1"}))),
    ),
    "remove-brick-commit": (
        Example({**LEAVING, "force": True}, (SPREAD,)),
        Example({**LEAVING, "force": True}, (SPREAD, STARTED)),
    ),
    "remove-brick-start": (Example(LEAVING, (SPREAD, STARTED)),),
    "remove-brick-stop": (Example(LEAVING, (SPREAD, STARTED, ("remove-brick-start", LEAVING))),),
    "transaction-abort": (Example({"transaction": STUCK}, (a_stuck_transaction,)),),
    "transaction-forget": (Example({"transaction": STUCK}, (an_undo_left_to_node3,)),),
    "transaction-resume": (Example({"transaction": STUCK}, (a_stuck_transaction,)),),
    "health-mute": (Example({"code": "PEER_OFFLINE", "seconds": 60}),),
    "health-unmute": (
        Example({"code": "PEER_OFFLINE"}, (("health-mute", {"code": "PEER_OFFLINE"}),)),
    ),
    "user-add": (Example(USER),),
    "user-edit": (Example({"name": "ann", "role": "admin"}, (("user-add", USER),)),),
    "user-renew": (Example({"name": "ann"}, (("user-add", USER),)),),
    "token-create": (Example(TOKEN, (("user-add", USER),)),),
    "token-revoke": (Example({"id": "ab" * 6}, (("user-add", USER), ("token-create", TOKEN))),),
    "user-remove": (Example({"name": "ann"}, (("user-add", USER),)),),
    "volume-rekey": (
        Example({"volume": "v1"}, (CREATED,)),
        Example({"volume": "v1"}, (CREATED, STARTED)),
    ),
    "volume-upgrade": (Example({"volume": "v1"}, (CREATED, STARTED)),),
    "volume-tls": (
        Example({"volume": "v1", "tls": "on"}, (CREATED,)),
        Example({"volume": "v1", "tls": "on"}, (CREATED, STARTED)),
    ),
    "alert-add": (Example(ALERT),),
    "alert-remove": (Example({"name": "a"}, (("alert-add", ALERT | {"name": "a"}),)),),
    "alert-heartbeat-set": (Example(ALERT),),
    "alert-heartbeat-remove": (Example({}, (("alert-heartbeat-set", ALERT),)),),
    "share-setup": (Example(SMB),),
    "share-teardown": (Example({}, SERVING),),
    "share-user-add": (Example(ANN, SERVING),),
    "share-user-password": (Example(ANN, (*SERVING, ("share-user-add", ANN))),),
    "share-user-remove": (Example({"name": "ann"}, (*SERVING, ("share-user-add", ANN))),),
    "share-group-add": (Example(STAFF, SERVING),),
    "share-group-set": (Example(STAFF, (*SERVING, ("share-group-add", STAFF))),),
    "share-group-remove": (Example({"name": "staff"}, (*SERVING, ("share-group-add", STAFF))),),
    "share-add": (Example(SHARE, (*SERVING, CREATED, STARTED)),),
    "share-set": (Example({"name": "s", "previous-versions": True}, SHARING),),
    "share-remove": (Example({"name": "s"}, SHARING),),
    "webhook-add": (Example(HOOK),),
    "webhook-remove": (Example(HOOK, (("webhook-add", HOOK),)),),
    "option-group-create": (Example(GROUP),),
    "option-group-delete": (Example({"group": "mine"}, (("option-group-create", GROUP),)),),
    "volume-barrier": (Example({"volume": "v1", "enable": True}, (CREATED, STARTED)),),
    "volume-clone": (
        Example({"volume": "v1", "name": "v2"}, (devices_everywhere, SIZED)),
        Example(
            {"volume": "v1", "name": "v2"},
            (devices_everywhere, ("volume-create", {**SIZED[1], "replica": 2}), STARTED),
        ),
    ),
    "volume-create": (
        Example(TWO_BRICKS),
        Example({"name": "d", "bricks": ["node1:/d1", "node1:/d2"], "force": True}),
        Example(SIZED[1], (devices_everywhere,)),
    ),
    "volume-delete": (
        Example({"volume": "v1"}, (CREATED,)),
        Example({"volume": "v1"}, (devices_everywhere, SIZED)),
    ),
    "volume-resize": (Example({"volume": "v1", "size": 3 << 30}, (devices_everywhere, SIZED)),),
    "volume-move": (Example(MOVING[1], MOVABLE),),
    "volume-move-cancel": (Example({"volume": "v1"}, (*MOVABLE, MOVING)),),
    "volume-edit": (Example({"volume": "v1", "metadata": {"a": "b"}}, (CREATED,)),),
    "volume-expand": (
        Example({"volume": "v1", "bricks": ["node1:/b2", "node2:/b2"], "force": True}, (CREATED,)),
        Example(
            {"volume": "v1", "bricks": ["node1:/b2", "node2:/b2"], "force": True},
            (CREATED, STARTED),
        ),
        Example(
            {"volume": "v1", "bricks": ["node3:/b1"], "replica": 3, "force": True},
            (CREATED, STARTED),
        ),
        Example(
            {"volume": "v1", "bricks": ["node1:/b2", "node2:/b2"], "force": True},
            (CREATED, STARTED, QUOTA, ROOT_LIMITED),
        ),
    ),
    "volume-profile-start": (Example({"volume": "v1"}, (CREATED, STARTED)),),
    "volume-profile-stop": (
        Example({"volume": "v1"}, (CREATED, STARTED, ("volume-profile-start", {"volume": "v1"}))),
    ),
    "volume-replace-brick": (Example(REPLACED, (CREATED, STARTED)),),
    "volume-reset-brick-commit": (
        Example(
            {**BRICK_2, "force": True}, (CREATED, STARTED, ("volume-reset-brick-start", BRICK_2))
        ),
    ),
    "volume-adopt-brick": (Example(REPLACED, (CREATED, STARTED)),),
    "volume-restore-bricks": (Example({"volume": "v1"}, (CREATED, STARTED, later_brick_list)),),
    "volume-isolate-brick": (Example(BRICK_2, (CREATED, STARTED)),),
    "volume-reset-brick-purge": (Example(BRICK_2, (CREATED, STARTED)),),
    "volume-reset-brick-refill": (Example(BRICK_2, (CREATED, STARTED)),),
    "volume-reset-brick-trust": (Example(BRICK_2, (CREATED, STARTED, rolled_back)),),
    "volume-reset-brick-start": (Example(BRICK_2, (CREATED, STARTED)),),
    "volume-reset": (
        Example(
            {"volume": "v1", "all": True},
            (
                CREATED,
                ("volume-set", {"volume": "v1", "options": {"performance.io-cache": "on"}}),
                STARTED,
            ),
        ),
    ),
    "volume-set": (
        Example({"volume": "v1", "options": {"performance.io-cache": "on"}}, (CREATED, STARTED)),
        Example(
            {"volume": "v1", "options": {"performance.io-cache": "on"}},
            (CREATED, STARTED, scripts_everywhere),
        ),
    ),
    "volume-start": (
        Example({"volume": "v1"}, (CREATED,)),
        Example({"volume": "v1", "force-start-bricks": True}, (CREATED, STARTED)),
    ),
    "volume-stop": (
        Example({"volume": "v1"}, (CREATED, STARTED)),
        Example({"volume": "v1"}, (CREATED, STARTED, scripts_everywhere)),
    ),
}


def state_of(example: Example) -> KeyValueState:
    state = KeyValueState()
    records: list[tuple[str, model.Record]] = [
        (model.CLUSTER, model.Cluster(id="c", feature_level=FEATURE_LEVEL))
    ]
    for index, peer in enumerate(PEERS, 1):
        host = f"node{index}"
        records.append(
            (
                model.peer_key(peer),
                model.Peer(
                    id=peer,
                    name=host,
                    hostname=host,
                    addresses=(f"{host}:24008",),
                    client_addresses=(f"{host}:24007",),
                ),
            )
        )
    apply(
        state,
        Commit(
            put=(*(Put(key, model.dump(record)) for key, record in records), Put("peers", b"1"))
        ),
    )
    for given in example.given:
        if callable(given):
            given(state)
        else:
            plan, _ = planned(*given, state)
            final = {change.key: change for change in (*plan.claims, *plan.changes, *plan.last)}
            apply(state, make_commit(state, (), tuple(final.values())))
    return state


def planned(
    command: str, request: dict[str, Any], state: KeyValueState
) -> tuple[Plan, tuple[Expect, ...]]:
    """Return the plan and the state that it relies on."""
    known = commands()[command]
    # only a peer that is down is replaced
    lost = {PEERS[1]} if command == "peer-replace" else set()
    view = View(state, online=frozenset(PEERS) - lost, options=OPTIONS, initiator=INITIATOR)
    numbers = iter(range(1, 10_000))
    ids = Ids(lambda: str(uuid.uuid5(uuid.NAMESPACE_URL, f"{command}-{next(numbers)}")), 1000.0)
    return hooked(
        view, known.plan(view, msgspec.convert(request, known.request), ids)
    ), view.expectations


def apply(state: KeyValueState, commit: Commit) -> int:
    result, _ = state.apply(Operation(commit=commit))
    assert result.outcome == "done", result
    return result.revision


__all__ = ["ABSENT", "EXAMPLES", "INITIATOR", "PEERS", "Example", "apply", "planned", "state_of"]
