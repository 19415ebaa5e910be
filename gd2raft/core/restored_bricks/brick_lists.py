"""Brick lists: the rules that tell whether a restored pool knows the real bricks of a volume.

An export holds the bricks that a volume had when it was made. If bricks were added, removed or
replaced later, the restored pool would serve a former copy and miss files. Each running brick
therefore keeps the list of its volume's bricks. A list that the former pool wrote after the export
keeps the whole volume offline, until `volume restore-bricks` has settled which bricks apply.

Keys:
    health/brick-lists/VOLUME-ID    Discovery, written by the peer that found the latest list
"""

from collections.abc import Iterable

from gd2raft.core import model
from gd2raft.core.findings import brick_name
from gd2raft.core.storage import devices
from gd2raft.core.wording import some

BRICK_LISTS = "health/brick-lists/"
Places = tuple[tuple[tuple[str, str, str, int, bool], ...], ...]


class BrickList(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """The bricks of the volume with the id `volume`, as of a `revision` of the pool `pool`.

    at: When the list was written, in epoch seconds. It orders the lists of different pools.
    hosts: The host name of each peer by id, for the peers that an export does not know.
    claims, spaces: The claim of each brick, and its space if it is on a device, by brick id.
    left: The brick was adopted at another place, and this directory is the copy that it left.
    """

    volume: str
    pool: str
    revision: int
    at: float
    subvols: tuple[model.Subvolume, ...]
    capacity: int = 0
    hosts: dict[str, str] = {}
    claims: dict[str, model.BrickClaim] = {}
    spaces: dict[str, devices.Space] = {}
    left: bool = False

    def bricks(self) -> list[model.Brick]:
        return [brick for subvol in self.subvols for brick in subvol.bricks]

    def adds_to(self, other: BrickList) -> bool:
        """Return whether this list is later than the other one, and has other bricks."""
        is_later = self.revision > other.revision if self.pool == other.pool else self.at > other.at
        return is_later and places(self.subvols) != places(other.subvols)


class Discovery(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """The latest list that was found for a volume. `settled` means that it holds nothing back."""

    name: str
    found: BrickList
    settled: bool = False


def key_of(volume: model.Volume) -> str:
    return BRICK_LISTS + volume.id


def stored(view: model.View, volume: model.Volume) -> Discovery | None:
    return model.read(view.reader, key_of(volume), Discovery)


def places(subvols: Iterable[model.Subvolume]) -> Places:
    """Return what decides which directories count as copies."""
    return tuple(
        tuple((b.id, b.peer_id, b.path, b.epoch, b.reset) for b in subvol.bricks)
        for subvol in subvols
    )


def of_volume(view: model.View, volume: model.Volume, now: float) -> BrickList:
    cluster, item = view.cluster(), view.reader.get(model.volume_key(volume.name))
    spaces = {brick.id: devices.space_of(view, brick) for brick in volume.bricks()}
    claims = {
        brick.id: model.read(
            view.reader, model.brick_key(brick.peer_id, brick.path), model.BrickClaim
        )
        for brick in volume.bricks()
    }
    return BrickList(
        volume=volume.id,
        pool=cluster.id if cluster else "",
        revision=item.modified if item else 0,
        at=now,
        subvols=volume.subvols,
        capacity=volume.capacity,
        hosts={peer_id: view.host(peer_id) for peer_id in volume.peer_ids()},
        claims={brick_id: claim for brick_id, claim in claims.items() if claim is not None},
        spaces={brick_id: space for brick_id, space in spaces.items() if space is not None},
    )


def restored_at(view: model.View) -> int:
    """Return the last revision that this pool shares with its former one, or 0 if it has none."""
    cluster = view.cluster()
    return cluster.restored_at if cluster else 0


def is_news(view: model.View, volume: model.Volume, found: BrickList | None) -> bool:
    """Return whether a brick's list shows a change of the bricks that the pool does not know."""
    cluster = view.cluster()
    if found is None or cluster is None or not cluster.restored_at:
        return False
    # The list of a clone or a reused brick is that of another volume.
    if found.volume != volume.id or found.pool == cluster.id:
        return False
    # A brick that was offline during a change, or a restored snapshot, has an earlier list.
    if found.revision <= cluster.restored_at:
        return False
    if (known := stored(view, volume)) is not None:
        return found.adds_to(known.found)
    return places(found.subvols) != places(volume.subvols)


def unsettled(view: model.View, volume: model.Volume) -> BrickList | None:
    """Return the list that keeps the volume offline."""
    known = stored(view, volume)
    return known.found if known is not None and not known.settled else None


def changed_since_restore(view: model.View, volume: model.Volume) -> list[model.Brick]:
    """Return the bricks that the restored pool itself has given to the volume."""
    fork, found = restored_at(view), unsettled(view, volume)
    listed = {brick.id for brick in found.bricks()} if found else set()
    own = []
    for brick in volume.bricks():
        claim = view.reader.get(model.brick_key(brick.peer_id, brick.path))
        if claim is not None and claim.created > fork and brick.id not in listed:
            own.append(brick)
    return own


def differences(view: model.View, volume: model.Volume, found: BrickList) -> str:
    """Say how the bricks of the list differ from those of the volume."""
    known = {(b.id, b.peer_id, b.path) for b in volume.bricks()}
    listed = {(b.id, b.peer_id, b.path) for b in found.bricks()}
    added = [
        f"{found.hosts.get(b.peer_id, b.peer_id)}:{b.path}"
        for b in found.bricks()
        if (b.id, b.peer_id, b.path) not in known
    ]
    gone = [brick_name(view, b) for b in volume.bricks() if (b.id, b.peer_id, b.path) not in listed]
    parts = []
    if added:
        parts.append(f"it got {some(added)}")
    if gone:
        parts.append(f"it gave up {some(gone)}")
    return " and ".join(parts) or "a brick was reset, refilled or restored"
