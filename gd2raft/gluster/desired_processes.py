"""Computes from the replicated state which processes should run on this peer.

These are bricks, self-heal daemons and rebalance processes (services.py adds those of features).
A peer may have bricks of thousands of volumes, while nearly every change concerns at most one of
them. The result for each volume is therefore cached until one of its inputs changes. This module
does not start or stop anything.
"""

import hashlib
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

import msgspec
import structlog

import gd2volgen
from gd2raft.commands.disk_copies import RESTORE_BRICK
from gd2raft.core import model, users
from gd2raft.core.copies.heal_sets import healed_on
from gd2raft.core.kv import Versioned
from gd2raft.core.options.option_values import truth
from gd2raft.core.transactions.phases import Leftover
from gd2raft.gluster import multiplexing
from gd2raft.gluster.attacher import can_attach
from gd2raft.gluster.rebalance.tracker import Rebalances
from gd2raft.gluster.server_quorum import ServerQuorum
from gd2raft.gluster.volgen_input import Describer
from gd2raft.membership import Membership
from gd2raft.process import BrickSpec, ProcessManager, ServiceSpec, Sharing
from gd2raft.store.changed_keys import ChangedKeys
from gd2volgen.description import Description

Basis = tuple[int, int]
"""The revisions at which the peer records and the global options last changed."""

CacheInputs = tuple[model.PeerBricks | None, Versioned | None, Basis]
"""The inputs of the cached parts: this peer's bricks, the volumes' guard key, and the Basis."""
UNSEEN: CacheInputs = None, None, (-1, -1)

log = structlog.get_logger("gluster")


class _Part(NamedTuple):
    """The processes that one volume needs here: its bricks and its part of the self-heal daemon.

    A volume that is not started needs none. `item` is the volume's stored record.
    """

    item: Versioned | None
    volume: model.Volume
    bricks: tuple[tuple[model.Brick, BrickSpec], ...]
    heal: ServiceSpec | None

    @property
    def started(self) -> bool:
        return self.volume.state is model.VolumeState.STARTED


class DesiredProcesses:
    """The set of processes that should run on this peer.

    Bricks and services reach this daemon at `host` and `port`. `misplaced` returns true while no
    brick may run here, because clients would mistake it for another peer's.
    """

    def __init__(
        self,
        *,
        membership: Membership,
        host: str,
        port: int,
        bind_address: str,
        workdir: Path,
        processes: ProcessManager,
        rebalances: Rebalances,
        misplaced: Callable[[], bool],
        quorum: ServerQuorum,
    ) -> None:
        self._membership = membership
        self._workdir = str(workdir)
        self._host = host
        self._port = port
        self._bind_address = bind_address
        self._processes = processes
        self._rebalances = rebalances
        self._misplaced = misplaced
        self._quorum = quorum
        self._changes = ChangedKeys(model.VOLUMES)
        self._parts: dict[str, _Part] = {}  # Volumes with bricks here, by name.
        self._busy: dict[str, _Part] = {}  # The subset that is started or has a job.
        self._seen = UNSEEN
        self._delegated: set[str] = set()
        self.held: dict[str, str] = {}
        """Maps the path of each brick that a transaction keeps stopped to that transaction."""
        self.starting: dict[str, str] = {}
        """Maps each volume whose bricks run ahead of its start to the transaction that starts it."""
        self.released: set[str] = set()
        """Bricks that were removed from their volume and no longer need to run for its clients."""

    def started(self) -> list[model.Volume]:
        """Return the started volumes that have bricks on this peer."""
        self._update(self._membership.view())
        return [part.volume for part in self._busy.values() if part.started]

    def _inherited_heals(self, view: model.View) -> list[ServiceSpec]:
        """Return glusterd's idle self-heal daemons, which are kept until they exit."""
        elsewhere = left_by_glusterd(view, self._membership.peer_id, self._processes)
        left = (v for v in elsewhere if self._processes.is_inherited(f"shd/{v.name}"))
        return [heal for volume in left if (heal := self._part(view, volume).heal)]

    def look(self) -> tuple[list[BrickSpec], list[ServiceSpec]]:
        """Return the bricks and services that should be running on this peer now."""
        view = self._membership.view()
        if (delegated := users.delegated_volumes(view)) != self._delegated:
            self._delegated, self._seen = delegated, UNSEEN
        started, starting = self.started(), self._starting_parts(view)
        self._quorum.decide([*started, *(part.volume for part in starting)])
        leaving = self._leaving(view)
        bricks = [
            spec
            for part in starting
            for brick, spec in part.bricks
            if self._may_run(view, part.volume, brick)
        ]
        services: list[ServiceSpec] = []
        for part in self._busy.values():
            volume = part.volume
            if volume.job:
                self._rebalances.tend(volume)
            if not part.started:
                continue
            bricks += [spec for brick, spec in part.bricks if self._may_run(view, volume, brick)]
            bricks += [
                self._brick_spec(view, volume.name, path) for path in leaving.get(volume.name, ())
            ]
            if volume.job and (rebalance := self._rebalances.spec(volume)) is not None:
                services.append(rebalance)
            if part.heal is not None and part.bricks:  # A brick that is leaving needs no healing.
                services.append(part.heal)
        if bricks and (half_restored := self._half_restored(view)):
            bricks = [spec for spec in bricks if spec.brick_path not in half_restored]
        if bricks and self._misplaced():
            log.warning(
                "bricks are not started because the pool has this address recorded for another "
                "peer, or was recovered without this peer; run `gd2 health` for advice",
                bricks=len(bricks),
            )
            bricks = []
        return bricks, services + self._inherited_heals(view)

    def _half_restored(self, view: model.View) -> set[str]:
        """Return the bricks whose contents the undo of a restore is still going to exchange."""
        prefix = model.leftovers_prefix(self._membership.peer_id)
        undos = (
            undo for left in model.read_all(view.reader, prefix, Leftover) for undo in left.undo
        )
        return {undo.arguments["path"] for undo in undos if undo.kind == RESTORE_BRICK.name}

    def _starting_parts(self, view: model.View) -> list[_Part]:
        """Return the parts of the volumes that are being started, as they will be afterwards."""
        parts = []
        for name, transaction in list(self.starting.items()):
            volume = view.volume(name)
            ended = view.reader.get(model.TRANSACTIONS + transaction) is None
            if ended or volume is None or volume.state is model.VolumeState.STARTED:
                del self.starting[name]
            else:
                started = msgspec.structs.replace(volume, state=model.VolumeState.STARTED)
                parts.append(self._part(view, started))
        return parts

    def _update(self, view: model.View) -> None:
        """Recompute the parts of the volumes that have changed.

        With thousands of volumes, recomputing all of them would take longer than the change itself.
        """
        held, guard, basis = (
            view.bricks_of(self._membership.peer_id),
            view.reader.get(model.VOLUMES.rstrip("/")),
            basis_of(view),
        )
        seen = self._seen
        if held is seen[0] and guard is seen[1] and basis == seen[2]:
            return
        self._seen = UNSEEN  # Reset first, so that an interrupted update is redone in full.
        get, parts, recompute_all = view.reader.get, self._parts, basis != seen[2]
        touched, came, gone = (
            self._changes.take(self._membership.store),
            frozenset[str](),
            set[str](),
        )
        if held is not seen[0]:
            came, gone = held.volumes - parts.keys(), parts.keys() - held.volumes
        suspects = (
            held.volumes if recompute_all or touched is None else touched & held.volumes | came
        )
        changed = [
            n
            for n in sorted(suspects)
            if recompute_all
            or (part := parts.get(n)) is None
            or part.item is not get(model.VOLUMES + n)
        ]
        for name in (*gone, *changed):
            if name not in gone and (volume := view.volume(name)) is not None:
                self._rebalances.tend(volume)
                parts[name] = self._part(view, volume)
            elif parts.pop(name, None) is not None:
                self._rebalances.forget(name)
        busy = (
            part
            for name in sorted({*self._busy, *changed})
            if (part := parts.get(name)) is not None
        )
        self._busy = {part.volume.name: part for part in busy if part.started or part.volume.job}
        self._seen = held, guard, basis

    def _part(self, view: model.View, volume: model.Volume) -> _Part:
        item = view.reader.get(model.VOLUMES + volume.name)
        if volume.state is not model.VolumeState.STARTED:
            return _Part(item, volume, (), None)
        mine = [b for b in volume.with_joining().bricks() if b.peer_id == self._membership.peer_id]
        description = Describer(view, self._membership.peer_id, self._workdir).describe(volume)
        heal = self._heal_spec(volume, description) if gd2volgen.needs_shd(description) else None
        return _Part(
            item,
            volume,
            tuple((b, self._shared_spec(view, volume, b)) for b in mine),
            heal,
        )

    def _may_run(self, view: model.View, volume: model.Volume, brick: model.Brick) -> bool:
        """Return False if the brick is being reset, is held by a transaction or lacks quorum."""
        holder = self.held.get(brick.path)
        if holder is not None and view.reader.get(model.TRANSACTIONS + holder) is None:
            del self.held[brick.path]
            holder = None
        if holder is not None or brick.reset:
            return False
        # A manually stopped brick stays listed, or the return of the quorum would start it.
        return self._quorum.lets(volume, brick) or self._processes.status(brick.path).stopped

    def _leaving(self, view: model.View) -> dict[str, list[str]]:
        """Return, by volume, removed bricks that still run for clients with the old graph.

        They are not restarted if they exit.
        """
        held = view.bricks_of(self._membership.peer_id)
        self.released.intersection_update(held.leaving)
        found: dict[str, list[str]] = {}
        for path in held.leaving:
            if path not in self.released and self._processes.status(path).online:
                found.setdefault(held.claims[path].volume, []).append(path)
        return found

    def _brick_spec(self, view: model.View, volume: str, path: str) -> BrickSpec:
        volfile_id, *before = Describer(view, self._membership.peer_id, self._workdir).brick_ids(
            volume, path
        )
        return BrickSpec(
            volume=volume,
            brick_path=path,
            volfile_id=volfile_id,
            volfile_ids_before=tuple(before),
            host=self._host,
            port_of_daemon=self._port,
            bind_address=self._bind_address,
            peer_id=self._membership.peer_id,
        )

    def _shared_spec(self, view: model.View, volume: model.Volume, brick: model.Brick) -> BrickSpec:
        """Return the brick's spec, which lets it share a process if multiplexing is on.

        After multiplexing is turned off, a brick stays in its shared process until it is restarted.
        """
        spec = self._brick_spec(view, volume.name, brick.path)
        bricks_max = multiplexing.bricks_per_process(view.global_options())
        if not can_attach(spec.volfile_id):
            bricks_max = 1
        if bricks_max == 1 and not self._processes.is_shared(brick.path):
            return spec
        describer = Describer(view, self._membership.peer_id, self._workdir)
        volfile = gd2volgen.brick_volfile(describer.describe(volume.with_joining()), brick.index)
        sharing = multiplexing.sharing_of(volume, volfile, bricks_max)
        return msgspec.structs.replace(spec, sharing=self._apart(volume, sharing))

    def _apart(self, volume: model.Volume, sharing: Sharing) -> Sharing:
        """Keep a restricted user's volume out of other volumes' processes, from its next start."""
        if volume.id not in self._delegated:
            return sharing
        return msgspec.structs.replace(sharing, group=f"{sharing.group} {volume.id}")

    def _heal_spec(self, stored: model.Volume, volume: Description) -> ServiceSpec:
        """Return the spec of the volume's part of the self-heal daemon, which all volumes share.

        Replacing a brick changes only the address in an xlator's options, and a running self-heal
        daemon would stay connected to the old brick. A digest of the bricks makes the supervisor
        detach the volume and attach it again instead. That is also needed when a brick was emptied,
        which raises `epochs`, because the daemon creates its own directory on a brick only once.

        A dispersed volume is never detached. GlusterFS 10 and 11 then cut the heal of a directory
        short and record it as complete, so its files are never rebuilt. They can also hang.
        """
        node = f"*replicate*.node-uuid={self._membership.peer_id}"
        numbers = healed_on(stored, self._membership.peer_id)
        sets = [volume.subvols[number] for number in numbers]
        places = repr([(s.type, [(b.index, b.host, b.path) for b in s.bricks]) for s in sets])
        if len(sets) < len(volume.subvols):
            places += f"sets {numbers}"  # They are in the xlators' names.
        spoken = "on" if truth(volume.options.get("client.ssl", "")) else "off"
        if tls := [b.index for s in sets for b in s.bricks if (b.tls or spoken) == "on"]:
            places += repr(tls)
        if stored.rekeys:
            places += f"rekeys {stored.rekeys}"
        epochs = sum(b.epoch for number in numbers for b in stored.subvols[number].bricks)
        is_replicated = volume.subvols[0].type == model.SubvolumeType.REPLICATE.value
        if epochs and is_replicated:  # Only replicas need it.
            places += f"epochs {epochs}"
        digest = hashlib.sha256(places.encode()).hexdigest()[:16]
        return ServiceSpec(
            name=f"shd/{volume.name}",
            process_name="glustershd",
            host=self._host,
            port_of_daemon=self._port,
            log_file="glustershd.log",
            client_pid=-6,
            xlator_options=(node,),
            sharing=self._apart(
                stored, Sharing(group="self-heal", generation=digest, detachable=is_replicated)
            ),
        )


def left_by_glusterd(
    view: model.View, peer_id: str, processes: ProcessManager
) -> list[model.Volume]:
    """Return started volumes without a local brick whose services glusterd left running."""
    return [
        volume
        for volume in filter(None, map(view.volume, processes.inherited.elsewhere))
        if volume.state is model.VolumeState.STARTED
        and not volume.tls
        and volume.name not in view.bricks_of(peer_id).volumes
    ]


def basis_of(view: model.View) -> Basis:
    peers, options = view.reader.get(model.PEERS.rstrip("/")), view.reader.get(model.GLOBAL_OPTIONS)
    return (
        peers.modified if peers is not None else 0,
        options.modified if options is not None else 0,
    )
