"""The pool for the scenarios in advice/, with real routes and plans but no steps.

Events outside the state, such as a peer going down or a job ending, are methods of `Events`.
"""

import asyncio
from collections.abc import Sequence
from typing import Any

import msgspec
from check_kit import finish_repairs, store_check
from msgspec.structs import replace
from rest_kit import OTHER, PEER, MemoryApi, found_peer

from gd2raft.commands import lookup, old_daemons
from gd2raft.commands.peer_add import FoundPeer
from gd2raft.core import kv, model
from gd2raft.core.glusterd import takeover
from gd2raft.core.plan import Plan, Refused
from gd2raft.core.restored_bricks import brick_lists, restored_copies
from gd2raft.core.restored_bricks.generations import Generation, Rollback, left_behind
from gd2raft.core.restored_bricks.restored_copies import RestoredCopy
from gd2raft.core.storage import devices
from gd2raft.core.transactions.phases import Leftover, Phase, Transaction, plan_fields
from gd2raft.core.volumes import jobs
from gd2raft.daemon.registry import abilities
from gd2raft.queries.kind import Answered

STEPS = abilities()
Saved = tuple[dict[str, bytes], dict[str, int], dict[str, dict[str, Any]]]


class Events:
    """Peers n1 to n4. Requests go to n1, and volume events concern `v`."""

    def __init__(self, api: MemoryApi) -> None:
        self.api = api
        self.daemons: dict[str, dict[str, Any]] = {"n1": {"id": PEER}, "n2": {"id": OTHER}}
        api.find = self.find
        api.on_events = self.follow
        for found in map(self.find, ("n1", "n2", "n3", "n4")):
            api.put(model.peer_key(found.id), found.record("", {}))
            api.pids[found.id] = 0
            api.answers[found.id] = Answered(value={"bricks": []})

    def find(self, address: str) -> FoundPeer:
        host = model.host_of(address)
        return replace(found_peer(host), **{"steps": STEPS, **self.daemons.get(host, {})})

    def follow(self, events: Sequence[kv.Event]) -> None:
        self.end_aborted(events)
        finish_repairs(self.api, events)

    def end_aborted(self, events: Sequence[kv.Event]) -> None:
        """Finish aborted transactions as the leader does, because `gd2 transaction abort` waits for
        that.
        """
        for event in events:
            if event.key == model.TRANSACTIONS + "t" and b"aborted" in (event.value or b""):
                asyncio.get_running_loop().call_soon(self.leave_undone)

    def leave_undone(self) -> None:
        self.delete(model.TRANSACTIONS + "t")
        left = Leftover(transaction="t", command="volume-create", since=1.0, undo=())
        self.api.put(model.leftovers_prefix(OTHER) + "t", left)

    def save(self) -> Saved:
        values = {key: item.value for key, item in self.api.state.list("")}
        return values, dict(self.api.pids), dict(self.daemons)

    def restore(self, saved: Saved) -> None:
        values, self.api.pids, self.daemons = saved[0], dict(saved[1]), dict(saved[2])
        self.api.peer_id, self.api.dns = PEER, {}
        self.answer(bricks=[])
        gone = tuple(key for key, _ in self.api.state.list("") if key not in values)
        self.api.apply(kv.Commit(put=tuple(kv.Put(*each) for each in values.items()), delete=gone))

    def id_of(self, host: str) -> str:
        return lookup.peer(self.api.view(), host).id

    def down(self, *hosts: str) -> None:
        for host in hosts:
            del self.api.pids[self.id_of(host)]

    def up(self, *hosts: str) -> None:
        self.api.pids |= dict.fromkeys(map(self.id_of, hosts), 0)

    def ask(self, host: str) -> None:
        self.api.peer_id = self.id_of(host)

    def answer(self, **fields: Any) -> None:
        """Set every peer's response to queries about a volume."""
        self.api.answers = dict.fromkeys(self.api.answers, Answered(value=fields))

    def dns(self, name: str, *addresses: str) -> None:
        self.api.dns[name] = addresses

    def daemon(self, host: str, lacks: str = "", **fields: Any) -> None:
        """Set the daemon that a probe finds at that address."""
        self.daemons[host] = {"steps": tuple(s for s in STEPS if s != lacks), **fields}

    def peer(self, host: str, lacks: str = "", **fields: Any) -> None:
        """Update a peer's record, as the peer does when it starts."""
        peer = lookup.peer(self.api.view(), host)
        fields = {"steps": tuple(s for s in STEPS if s != lacks), **fields}
        self.api.put(model.peer_key(peer.id), replace(peer, **fields))

    def pool(self, **fields: Any) -> None:
        self.api.put(model.CLUSTER, replace(self.api.view().cluster(), **fields))

    def device(self, *hosts: str, path: str = "/d", gib: int = 10, kind: Any = "loop") -> None:
        for host in hosts:
            device = devices.Device(
                id=f"{host}{path}".encode().hex().zfill(32),
                peer_id=self.id_of(host),
                path=path,
                provisioner=kind,
                size=gib << 30,
                mounts="/m",
            )
            self.api.put(devices.device_key(device.id), device)

    def settled(self) -> None:
        """Mark moved bricks as filled and free the space of removed bricks."""
        for key, item in self.api.state.list(model.SPACES):
            if key.count("/") == 2:
                space = msgspec.json.decode(item.value, type=devices.Space)
                self.api.put(key, replace(space, filling=False))
                if space.leaving:
                    self.delete(key)

    def job(self, status: str = "COMPLETED", **counts: int) -> None:
        job = jobs.of_volume(self.api.view(), self.api.view().volume("v"))
        for peer in job.peers:
            progress = jobs.Progress(status=jobs.Status[status], **counts)
            self.api.put(jobs.result_key(job.id, peer), progress)

    def rolled_back(self, host: str, owner: str = "") -> None:
        """Record that the peer's brick of volume v is kept offline.

        `owner` is the peer whose directory it has, or `former` for that of a former brick.
        """
        peer_id, volume = self.id_of(host), self.api.view().volume("v")
        ids = {self.api.view().host(brick.peer_id): brick.id for brick in volume.bricks()}
        rollback = Rollback(lacks=Generation(), held=True, owner=ids.get(owner, owner))
        suspect = RestoredCopy(volume="v", rollback=rollback)
        bricks = {brick.id: suspect for brick in volume.bricks() if brick.peer_id == peer_id}
        self.api.put(restored_copies.key_of(peer_id), restored_copies.RestoredCopies(bricks=bricks))

    def left_behind(self, host: str) -> None:
        """Restore the other bricks of volume v without the peer's."""
        peer_id, volume = self.id_of(host), self.api.view().volume("v")
        changed = volume.with_bricks(lambda b: left_behind(b) if b.peer_id == peer_id else b)
        self.api.put(model.volume_key("v"), changed)

    def replaced_after_export(self, host: str, path: str, device: str = "") -> None:
        """Restore the pool now, and find that volume v later got this brick for its last one."""
        view = self.api.view()
        volume = view.volume("v")
        last = list(volume.bricks())[-1]
        new = replace(last, id="later", peer_id="later-peer", path=path, device=device)
        changed = volume.with_bricks(lambda brick: new if brick == last else brick)
        found = replace(brick_lists.of_volume(view, changed, 1.0), hosts={"later-peer": host})
        self.pool(restored_at=self.api.state.revision)
        self.api.put(brick_lists.key_of(volume), brick_lists.Discovery(name="v", found=found))

    def later_bricks_unnoticed(self) -> None:
        """Withhold that finding, as while the peer with the later list is still offline."""
        volume = self.api.view().volume("v")
        self._discovery = brick_lists.stored(self.api.view(), volume)
        self.delete(brick_lists.key_of(volume))

    def later_bricks_noticed(self) -> None:
        self.api.put(brick_lists.key_of(self.api.view().volume("v")), self._discovery)

    def copies_deleted(self) -> None:
        """Drop the records of all disk copies, as their peers do when they have deleted them."""
        for key, _ in self.api.state.list(model.COPIES):
            self.delete(key)

    def damaged(self, host: str) -> None:
        """Store a check that has found a wrong copy on the peer's brick of volume v."""
        volume = self.api.view().volume("v")
        brick = next(b for b in volume.bricks() if b.peer_id == self.id_of(host))
        store_check(self.api, volume, brick)

    def joining(self, still: bool) -> None:
        volume = self.api.view().volume("v")
        self.api.put(model.volume_key("v"), replace(volume, joining=volume.subvols * still))

    def transaction(self, command: str) -> None:
        record = Transaction(
            id="t",
            command=command,
            phase=Phase.PREPARING,
            initiator=PEER,
            started=1.0,
            **plan_fields(Plan()),
        )
        self.api.put(model.TRANSACTIONS + "t", record)

    def lock(self, name: str) -> None:
        self.api.put(
            model.LOCKS + name,
            model.Lock(transaction="t", owner="a probe", command="peer-add", since=1.0),
        )

    def delete(self, key: str) -> None:
        self.api.apply(kv.Commit(delete=(key,)))

    def glusterds(self, *hosts: str) -> None:
        self.api.put(takeover.KEY, takeover.Takeover(glusterds=tuple(map(self.id_of, hosts))))

    def leader(self, host: str) -> None:
        """Set the leader. An older daemon does not know the following commands."""
        unknown = Refused("", code="unknown-command")
        error = old_daemons.explain_old_leader(lookup.peer(self.api.view(), host), "it", unknown)
        self.api.fail = None if error is unknown else error

    def directory(self, number: int) -> None:
        """Set the directory that quota finds from now on, for any path."""
        self.api.gfid = f"{MemoryApi.gfid[:-2]}{number:02d}"
