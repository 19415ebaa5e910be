"""Places bricks on devices for a requested size and durability. The result is deterministic.

The algorithm follows heketi's, because its clients rely on it. The size is split into 1, 2, 4, ...
sets until no brick exceeds `brick_bytes_max`. The devices form a ring that alternates between
zones, and between peers within a zone. A brick's id determines where its search of the ring starts.

The bricks of a set are always on different peers. Each goes to the zone that its set uses least. With
strict zones, no zone gets more of them than the set can lose.

If the ring has no room, the same sizes are tried with the emptiest peers first. For bricks of equal
size, this finds a placement whenever one exists. If that fails too, the next smaller size is tried.
A refusal names every device and the reason why it was rejected.
"""

from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from itertools import chain
from typing import NamedTuple

import msgspec
from humanize import naturalsize

from gd2raft.core.plan import Refused
from gd2raft.core.storage.devices import LOOP_EXTENT, Device, State
from gd2raft.core.storage.zones import bricks_per_zone
from gd2raft.core.wording import counted

KIB, MIB, GIB, TIB = 1 << 10, 1 << 20, 1 << 30, 1 << 40
BRICK_BYTES_MIN = GIB
BRICK_BYTES_MAX = 4 * TIB
BRICKS_MAX = 32
ARBITER_BYTES_MIN = 320 * MIB
"""The smallest arbiter brick. XFS needs at least 300 MiB."""
AVERAGE_FILE_BYTES = 64 * KIB
ARBITER_BYTES_PER_FILE = KIB
METADATA_SHARE = 200
"""A thin pool needs one byte of metadata for this many bytes of data."""
METADATA_BYTES_MAX = 16 * GIB
ARBITER_TAG = "arbiter"
"""A device tag with the values required (arbiters only), disabled (none) and supported (both)."""
START_DIGITS = 7
"""How many digits of a brick's id determine where its search starts, as in heketi."""
NAMED_MAX, REASONS_MAX = 12, 500
"""The most devices that a refusal names in its message, and in its fields."""


class Candidate(msgspec.Struct, frozen=True):
    """A device in its current state.

    `free` is in bytes. `rejected` is the reason why this volume cannot use it, or "" if it can.
    """

    device: Device
    host: str
    zone: str
    free: int
    rejected: str = ""

    @property
    def name(self) -> str:
        return f"{self.host}:{self.device.path}"


class PlacementRequest(msgspec.Struct, frozen=True, kw_only=True):
    """A placement request.

    `size` is the usable capacity in bytes. Each set has `set_size` bricks, and its contents are
    split across `data` of them. With a `data` of 1, every brick holds a full copy. `sets` is the
    exact number of sets, or 0 to derive it from the sizes. `snapshot_factor` is the size of a thin
    pool relative to its brick.
    """

    size: int
    set_size: int = 1
    data: int = 1
    arbiter: bool = False
    average_file_bytes: int = AVERAGE_FILE_BYTES
    snapshot_factor: float = 1.0
    strict_zones: bool = False
    brick_bytes_max: int = BRICK_BYTES_MAX
    sets: int = 0
    bricks_max: int = BRICKS_MAX

    @property
    def zone_bricks_max(self) -> int:
        """The most bricks of one set that a zone may get."""
        return bricks_per_zone(self.set_size, self.data) if self.strict_zones else BRICKS_MAX


class Spot(msgspec.Struct, frozen=True, kw_only=True):
    """A brick that was placed on a device. The sizes are those of devices.Space."""

    brick: str
    device: Device
    size: int
    pool: int
    metadata: int
    arbiter: bool = False

    @property
    def taken(self) -> int:
        return self.pool + self.metadata


Sets = tuple[tuple[Spot, ...], ...]


class NoSpace(Refused):
    """The bricks do not fit. `fields["devices"]` maps HOST:PATH to the reason for its rejection."""

    code = "no-space"


def place(
    candidates: Sequence[Candidate], wanted: PlacementRequest, new_id: Callable[[], str]
) -> Sets:
    """Return the placed bricks by set, or raise NoSpace or Refused. `new_id` makes brick UUIDs."""
    tried: list[tuple[int, int]] = []
    first = None  # It has the fewest bricks, so it explains a refusal best.
    for sets, brick_bytes in sizes(wanted):
        attempt = _Attempt(Offer(candidates), wanted, brick_bytes, new_id, False)
        if (
            found := attempt.sets(sets)
            or _Attempt(Offer(candidates), wanted, brick_bytes, new_id, True).sets(sets)
        ) is not None:
            return found
        tried.append((sets, brick_bytes))
        first = first or attempt
    assert first is not None, "internal error: no layout was tried"
    raise _refusal(wanted, tried, first)


class OneBrick(NamedTuple):
    """A request for one brick of `wanted.size`, with the id `identity`.

    `others` gives the peer id and zone of each other brick in its set.
    """

    wanted: PlacementRequest
    others: Sequence[tuple[str, str]]
    arbiter: bool
    identity: str


class Offer:
    """The devices on which bricks are placed, one after another.

    `left` holds the free bytes by device id, and may only decrease. Several offers can share it.
    """

    def __init__(self, candidates: Sequence[Candidate], left: dict[str, int] | None = None) -> None:
        self.candidates = candidates
        self.left = {c.device.id: c.free for c in candidates} if left is None else left
        self.ring = ring([c for c in candidates if not c.rejected])
        self.zone_of = {each.device.id: each.zone for each in self.ring}
        self.by_zone: dict[str, list[Device]] = {}
        for each in self.ring:
            self.by_zone.setdefault(each.zone, []).append(each.device)
        self._known_full = Counter[tuple[str, int, float]]()

    def has_space(self, zone: str, size: int, factor: float) -> bool:
        """Return whether a device of the zone has the space. A full one is examined only once."""
        key = (zone, size, factor)
        devices = self.by_zone[zone]
        for position in range(self._known_full[key], len(devices)):
            device = devices[position]
            if self.left[device.id] >= sum(cost(device, size, factor)):
                return True
            self._known_full[key] += 1
        return False

    def find(self, brick: OneBrick) -> Spot | None:
        """Return where the brick would go, without taking its space."""
        return self._attempt(brick).choose(brick.wanted.size, brick.arbiter)

    def refusal(self, brick: OneBrick) -> NoSpace:
        """Explain for each device why `find` has rejected it."""
        attempt = self._attempt(brick)
        attempt.note_reasons(brick.wanted.size, brick.arbiter)
        what = "a brick beside the others of its set"
        return _refusal(brick.wanted, [(1, brick.wanted.size)], attempt, what)

    def _attempt(self, brick: OneBrick) -> _Attempt:
        attempt = _Attempt(self, brick.wanted, brick.wanted.size, lambda: brick.identity, False)
        attempt.begin_set(brick.others)
        return attempt


def sizes(wanted: PlacementRequest) -> Iterator[tuple[int, int]]:
    """Yield each possible (number of sets, brick size), largest bricks first, or raise Refused.

    >>> list(sizes(PlacementRequest(size=3 * GIB, set_size=3))) == [(1, 3 * GIB), (2, 1536 * MIB)]
    True
    """
    sets = wanted.sets or 1
    found = 0
    least = BRICK_BYTES_MIN * sets * wanted.data
    if wanted.size < BRICK_BYTES_MIN:
        raise Refused(
            f"a volume of {shown(wanted.size)} is too small",
            hint=f"ask for at least {shown(least)}",
            code="too-small",
        )
    while True:
        brick = rounded_up(-(-wanted.size // (sets * wanted.data)), LOOP_EXTENT)
        if brick < BRICK_BYTES_MIN or sets * wanted.set_size > wanted.bricks_max:
            break
        if brick <= wanted.brick_bytes_max:
            found += 1
            yield sets, brick
        if wanted.sets:
            break
        sets *= 2
    if found == 0:
        raise Refused(
            f"a volume of {shown(wanted.size)} can't be split into at most {wanted.bricks_max} "
            f"bricks of {shown(BRICK_BYTES_MIN)} to {shown(wanted.brick_bytes_max)} "
            f"({wanted.set_size} in a set"
            f"{f', {wanted.data} of them for data' if wanted.data > 1 else ''})",
            hint=f"ask for at least {shown(least)}"
            if wanted.size < least
            else "ask for another size, another number of bricks, or larger bricks",
            code="bad-size",
        )


def cost(device: Device, brick_bytes: int, factor: float) -> tuple[int, int]:
    """Return the bytes of pool and of metadata that a brick takes from the device."""
    if device.provisioner == "loop":
        return rounded_up(brick_bytes, device.extent), 0
    pool = rounded_up(int(brick_bytes * factor), device.extent)
    return pool, rounded_up(min(pool // METADATA_SHARE, METADATA_BYTES_MAX), device.extent)


def arbiter_bytes(brick_bytes: int, average_file_bytes: int) -> int:
    """Return the size of an arbiter brick, which stores one inode per file and no data."""
    wanted = brick_bytes // max(1, average_file_bytes) * ARBITER_BYTES_PER_FILE
    return min(brick_bytes, max(ARBITER_BYTES_MIN, rounded_up(wanted, LOOP_EXTENT)))


def rounded_up(number: int, to: int) -> int:
    return -(-number // to) * to


def shown(number: int) -> str:
    """Format a number of bytes for a message.

    >>> shown(GIB), shown(1536 * MIB), shown(1023 * MIB), shown(5)
    ('1 GiB', '1.5 GiB', '1023 MiB', '5 Bytes')
    """
    return naturalsize(number, binary=True, format="%.4g")


def ring(candidates: Sequence[Candidate]) -> list[Candidate]:
    """Order devices so that zones alternate, then peers within a zone, then a peer's devices.

    >>> d = lambda i, p, z: Candidate(Device(id=i, peer_id=p, path="/" + i, provisioner="loop"), p, z, 0)
    >>> [c.device.id for c in ring([d("a", "p", "y"), d("b", "p", "y"), d("c", "q", "y"), d("d", "r", "z")])]
    ['a', 'd', 'c', 'b']
    """
    zones: dict[str, dict[str, list[Candidate]]] = {}
    for each in sorted(candidates, key=lambda c: c.device.id):
        zones.setdefault(each.zone, {}).setdefault(each.device.peer_id, []).append(each)
    return interleaved(
        [interleaved([peers[p] for p in sorted(peers)]) for _, peers in sorted(zones.items())]
    )


def interleaved(lists: Sequence[Sequence[Candidate]]) -> list[Candidate]:
    return [
        each[i] for i in range(max(map(len, lists), default=0)) for each in lists if i < len(each)
    ]


class _Attempt:
    """One attempt to place all sets with one brick size.

    If a brick cannot be placed, `reasons` explains why each device was rejected.
    """

    def __init__(
        self,
        offer: Offer,
        wanted: PlacementRequest,
        brick_bytes: int,
        new_id: Callable[[], str],
        emptiest_first: bool,
    ) -> None:
        self._offer = offer
        self.candidates = offer.candidates
        self.wanted = wanted
        self.brick_bytes = brick_bytes
        self._new_id = new_id
        self._emptiest_first = emptiest_first
        self._ring = offer.ring
        self._left = offer.left
        self._peers: set[str] = set()
        self._zones = Counter[str]()  # The bricks of the current set in each zone.
        self.reasons: dict[str, str] = {}  # Only for the devices that were not rejected before.
        self.placed = 0

    def sets(self, count: int) -> Sets | None:
        if self._emptiest_first and not self._possible(count):
            return None
        found = []
        for _ in range(count):
            if (spots := self._set()) is None:
                return None
            found.append(spots)
        return tuple(found)

    def _possible(self, count: int) -> bool:
        """Return whether `count` sets can fit, given at most one brick per set from each group."""
        if self.wanted.arbiter:
            return True  # The bricks have two sizes, so this test cannot decide.
        slots = self._slots(self.brick_bytes)
        return sum(min(free, count) for free in slots.values()) >= count * self.wanted.set_size

    def _set(self) -> tuple[Spot, ...] | None:
        wanted = self.wanted
        self.begin_set(())
        spots = []
        for i in range(wanted.set_size):
            arbiter = wanted.arbiter and i == wanted.set_size - 1
            size = (
                arbiter_bytes(self.brick_bytes, wanted.average_file_bytes)
                if arbiter
                else self.brick_bytes
            )
            if (spot := self.brick(size, arbiter)) is None:
                return None
            spots.append(spot)
        return tuple(spots)

    def begin_set(self, others: Sequence[tuple[str, str]]) -> None:
        self._peers = {peer for peer, _ in others}
        self._zones = Counter(zone for _, zone in others)

    def brick(self, size: int, arbiter: bool) -> Spot | None:
        """Place the next brick of the current set."""
        if (spot := self.choose(size, arbiter)) is None:
            self.note_reasons(size, arbiter)
            return None
        self._left[spot.device.id] -= spot.taken
        self._peers.add(spot.device.peer_id)
        self._zones[self._offer.zone_of[spot.device.id]] += 1
        self.placed += 1
        return spot

    def choose(self, size: int, arbiter: bool) -> Spot | None:
        identity = self._new_id()
        chosen = (
            self._emptiest(size, arbiter)
            if self._emptiest_first
            else self._next_in_ring(identity, size, arbiter)
        )
        if chosen is None:
            return None
        pool, metadata = cost(chosen.device, size, self.wanted.snapshot_factor)
        return Spot(
            brick=identity,
            device=chosen.device,
            size=size,
            pool=pool,
            metadata=metadata,
            arbiter=arbiter,
        )

    def note_reasons(self, size: int, arbiter: bool) -> None:
        self.reasons |= {c.device.id: self._reason(c, size, arbiter) for c in self._ring}

    def _next_in_ring(self, identity: str, size: int, arbiter: bool) -> Candidate | None:
        """Return the first device that fits among those in the zones that the set uses least."""
        least = self._least_used(size)
        if least >= self.wanted.zone_bricks_max:
            return None
        start = int(identity[:START_DIGITS], 16) % len(self._ring)
        best = None
        for each in chain(self._ring[start:], self._ring[:start]):
            if not self._fits(each, size, arbiter):
                continue
            if self._zones[each.zone] == least:
                return each
            if best is None or self._zones[each.zone] < self._zones[best.zone]:
                best = each
        return best

    def _least_used(self, size: int) -> int:
        """Return the fewest bricks that the set has in a zone with space. No device can be better.

        This ends the search early, which matters when thousands of bricks are placed in a row.
        """
        least = self.wanted.zone_bricks_max
        for zone in self._offer.by_zone:
            if self._offer.has_space(zone, size, self.wanted.snapshot_factor):
                least = min(least, self._zones[zone])
            if not least:
                break
        return least

    def _emptiest(self, size: int, arbiter: bool) -> Candidate | None:
        slots = self._slots(size)
        return min(
            (c for c in self._ring if self._fits(c, size, arbiter)),
            key=lambda c: (
                -slots[self._group(c)],
                self._zones[c.zone],
                -self._left[c.device.id],
                c.device.id,
            ),
            default=None,
        )

    def _group(self, candidate: Candidate) -> str:
        """Return the peer or zone that each set may use only once."""
        return candidate.zone if self.wanted.zone_bricks_max == 1 else candidate.device.peer_id

    def _slots(self, size: int) -> dict[str, int]:
        """Return how many more bricks of this size each group has room for."""
        slots: dict[str, int] = {}
        for each in self._ring:
            fit = self._left[each.device.id] // max(1, self._needed(each, size))
            slots[self._group(each)] = slots.get(self._group(each), 0) + fit
        return slots

    def _needed(self, candidate: Candidate, size: int) -> int:
        return sum(cost(candidate.device, size, self.wanted.snapshot_factor))

    def _fits(self, candidate: Candidate, size: int, arbiter: bool) -> bool:
        device = candidate.device
        return (
            device.peer_id not in self._peers
            and self._zones[candidate.zone] < self.wanted.zone_bricks_max
            and self._left[device.id] >= self._needed(candidate, size)
            and not _tag_says_no(device, arbiter)
        )

    def _reason(self, candidate: Candidate, size: int, arbiter: bool) -> str:
        device = candidate.device
        if objection := _tag_says_no(device, arbiter):
            return objection
        if device.peer_id in self._peers:
            return f"a brick of the same set is on its peer {candidate.host}"
        if (count := self._zones[candidate.zone]) >= self.wanted.zone_bricks_max:
            bricks = (
                "a brick of the same set is"
                if count == 1
                else f"{count} bricks of the same set are"
            )
            return f"{bricks} in its zone {candidate.zone}"
        needed, left = self._needed(candidate, size), self._left[device.id]
        if left < needed:
            given = candidate.free - left
            less = f" (after {shown(given)} for other bricks of this volume)" if given else ""
            return (
                f"{shown(left)} are free{less}, but a brick of {shown(size)} takes {shown(needed)}"
            )
        return "it has room, but too few other devices do"


def _tag_says_no(device: Device, arbiter: bool) -> str:
    tag = device.tags.get(ARBITER_TAG, "")
    if arbiter and tag == "disabled":
        return "it is tagged to take no arbiters"
    return "it is tagged to take arbiters only" if tag == "required" and not arbiter else ""


def _refusal(
    wanted: PlacementRequest, tried: Sequence[tuple[int, int]], attempt: _Attempt, what: str = ""
) -> NoSpace:
    sets, brick_bytes = tried[0]
    named = attempt.candidates[:REASONS_MAX]
    reasons = {c.name: c.rejected or attempt.reasons[c.device.id] for c in named}
    rejections = [
        f"{name} rejected because {why}" for name, why in list(reasons.items())[:NAMED_MAX]
    ]
    count = len(attempt.candidates)
    more = [f"and {counted(count - NAMED_MAX, 'more device')}"] if count > NAMED_MAX else []
    bricks = (
        what
        or f"{counted(sets * wanted.set_size, 'brick')} of {shown(brick_bytes)} ({sets} x "
        f"{wanted.set_size})"
    )
    smaller = "; more and smaller bricks do not fit either" if len(tried) > 1 else ""
    message = f"No space: {bricks} can't be placed, only {attempt.placed} of them can{smaller}"
    if what:
        message = f"No space: {what} can't be placed"
    elif not count:
        message = "No space: the pool has no devices"
    no_devices = ["there are no devices"] if what else []
    return NoSpace(
        "; ".join([message, *(rejections or no_devices), *more]),
        hint=_hint(wanted, attempt, bool(rejections)),
        fields={"devices": reasons},
    )


def _hint(wanted: PlacementRequest, attempt: _Attempt, any_device: bool) -> str:
    if not any_device:
        return "add a device: gd2 device add PEER PATH"
    usable = [c for c in attempt.candidates if not c.rejected]
    peers, zones = {c.device.peer_id for c in usable}, {c.zone for c in usable}
    if len(peers) < wanted.set_size:
        return (
            f"a set needs devices on {counted(wanted.set_size, 'peer')}, but usable ones are on "
            f"{len(peers)}: see gd2 device list"
        )
    zones_needed = -(-wanted.set_size // wanted.zone_bricks_max)
    if len(zones) < zones_needed:
        return (
            f"a set needs devices in {zones_needed} zones, but usable ones are in {len(zones)}: "
            "see gd2 device list, or do not require separate zones"
        )
    return "add a device or ask for a smaller size: gd2 device list shows the free space"


def usable(device: Device, online: bool) -> str:
    """Return the reason why a device can get no new bricks, or "" if it can."""
    if device.state is not State.ONLINE:
        return f"it is {device.state.value}"
    return "" if online else "its peer is not online"
