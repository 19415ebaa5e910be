"""Turn a list of bricks and counts (replica, arbiter, disperse) into the layout of a volume.

This module performs no I/O.
"""

import itertools
import re
from collections.abc import Sequence

import msgspec

from gd2raft.commands.create_request import SubvolRequest, VolumeCreate
from gd2raft.core.model import Brick, Subvolume, SubvolumeType, ThinArbiter
from gd2raft.core.plan import Refused
from gd2raft.core.wording import counted

DISPERSE_DATA_MAX = 16
BRICKS_MAX = 1024
SHOWN_MAX = 300


class BrickPlace(msgspec.Struct, frozen=True):
    peer: str
    path: str
    arbiter: bool = False


class Layout(msgspec.Struct, frozen=True, kw_only=True):
    """The shape of a volume. Each consecutive run of `set_size` bricks forms one subvolume."""

    type: SubvolumeType
    set_size: int
    bricks: tuple[BrickPlace, ...]
    arbiter: int = 0
    redundancy: int = 0
    thin_arbiter: BrickPlace | None = None


def of_request(request: VolumeCreate) -> Layout:
    """Return the layout that a create request describes, or refuse it as glusterd would."""
    if request.subvols and request.bricks:
        raise Refused(
            "both subvols and bricks were specified",
            hint="specify only one of them",
            code="bad-layout",
        )
    if not request.subvols and not request.bricks:
        raise Refused(
            "no bricks were specified",
            hint="specify at least one brick as PEER:/path",
            code="no-bricks",
        )
    layout = of_subvols(request.subvols) if request.subvols else of_words(request)
    if len(layout.bricks) > BRICKS_MAX:
        raise Refused(
            f"too many bricks: {len(layout.bricks)}, and the limit is {BRICKS_MAX} per volume",
            code="bad-layout",
        )
    return layout


def parse_brick(text: str) -> BrickPlace:
    """Parse a brick written as PEER:/path.

    >>> parse_brick("node1:/b/1")
    BrickPlace(peer='node1', path='/b/1', arbiter=False)
    """
    peer, colon, path = text.partition(":/")
    if not colon or not peer:
        raise Refused(
            f"brick {shown(text)!r} is not of the form PEER:/path",
            hint="write it like node1:/bricks/b1",
            code="bad-brick",
        )
    return BrickPlace(peer.strip("[]"), "/" + path)


def shown(text: str) -> str:
    """Truncate user input to a length that fits in a message."""
    return text if len(text) <= SHOWN_MAX else text[:SHOWN_MAX] + "..."


def check_host(host: str) -> None:
    """Refuse anything but a host name or IP address, because volfiles contain hosts unquoted."""
    if not re.fullmatch(r"[A-Za-z0-9_]([A-Za-z0-9_.:-]{0,253}[A-Za-z0-9_])?|[A-Fa-f0-9:]+", host):
        raise Refused(
            f"{shown(host)!r} is not a host name or address",
            hint="use a name such as node1 or an address such as 10.0.0.1",
            code="bad-host",
        )


def of_words(request: VolumeCreate) -> Layout:
    """Return the layout for glusterd's request form, a flat list of bricks with counts."""
    bricks = tuple(parse_brick(b) for b in request.bricks)
    disperse_words = request.disperse or request.disperse_data or request.disperse_redundancy
    if disperse_words and (request.replica or request.arbiter or request.thin_arbiter):
        raise Refused(
            "replica and disperse cannot be combined", hint="choose one of them", code="bad-layout"
        )
    if disperse_words:
        return _disperse(
            bricks, request.disperse, request.disperse_data, request.disperse_redundancy
        )
    if request.arbiter or request.thin_arbiter or request.replica:
        return _replicate(bricks, request)
    return Layout(type=SubvolumeType.DISTRIBUTE, set_size=1, bricks=bricks)


def _replicate(bricks: tuple[BrickPlace, ...], request: VolumeCreate) -> Layout:
    replica, arbiter, thin = request.replica, request.arbiter, request.thin_arbiter
    if replica == 0:
        raise Refused(
            "arbiter requires a replica count", hint="use replica 2 arbiter 1", code="bad-layout"
        )
    if replica < 2:
        raise Refused(f"replica count must be greater than 1, not {replica}", code="bad-layout")
    if arbiter and thin:
        raise Refused(
            "arbiter and thin-arbiter cannot be combined; choose one of them", code="bad-layout"
        )
    if thin:
        return _thin_arbiter(bricks, replica, thin)
    if arbiter:
        if arbiter != 1 or replica not in (2, 3):
            raise Refused(
                "for arbiter configuration, replica count must be 2 (or 3, counting the arbiter) "
                "and arbiter count 1",
                hint="use replica 2 arbiter 1",
                code="bad-layout",
            )
        replica = 3
    check_multiple(len(bricks), replica, "replica")
    if arbiter:
        bricks = tuple(BrickPlace(b.peer, b.path, i % 3 == 2) for i, b in enumerate(bricks))
    return Layout(type=SubvolumeType.REPLICATE, set_size=replica, bricks=bricks, arbiter=arbiter)


def _thin_arbiter(bricks: tuple[BrickPlace, ...], replica: int, thin: int) -> Layout:
    if replica != 2 or thin != 1:
        raise Refused(
            "for thin-arbiter configuration, replica count must be 2 and thin-arbiter count 1",
            hint="use replica 2 thin-arbiter 1",
            code="bad-layout",
        )
    if len(bricks) < 3 or len(bricks) % 2 == 0:
        raise Refused(
            "a thin-arbiter volume requires 2 bricks for each set and then the thin arbiter, but "
            f"the request has {counted(len(bricks), 'brick')}",
            hint="specify 3 bricks for one set, 5 for two sets, and so on",
            code="bad-layout",
        )
    return Layout(
        type=SubvolumeType.REPLICATE, set_size=2, bricks=bricks[:-1], thin_arbiter=bricks[-1]
    )


def check_multiple(bricks: int, size: int, word: str) -> None:
    if bricks % size:
        raise Refused(
            f"number of bricks is not a multiple of {word} count ({counted(bricks, 'brick')}, "
            f"{word} {size})",
            hint=f"specify {size} bricks for each set",
            code="bad-layout",
        )


def in_sets[T](bricks: Sequence[T], size: int) -> list[tuple[T, ...]]:
    """Split the bricks into consecutive sets of the given size.

    >>> in_sets("abcd", 2)
    [('a', 'b'), ('c', 'd')]
    """
    return list(itertools.batched(bricks, size, strict=False))


def default_redundancy(disperse: int) -> int:
    """Return the redundancy that GlusterD2 chooses for a disperse count.

    It leaves the largest power of two as data bricks, but is never less than 1.

    >>> [default_redundancy(n) for n in (3, 4, 5, 6, 7, 8, 9, 10, 11, 12)]
    [1, 1, 1, 2, 3, 1, 1, 2, 3, 4]
    """
    power = 1 << (disperse.bit_length() - 1)
    return 1 if power == disperse else disperse - power


def _disperse(bricks: tuple[BrickPlace, ...], count: int, data: int, redundancy: int) -> Layout:
    if min(count, data, redundancy) < 0:
        raise Refused(
            "disperse counts cannot be negative; specify positive numbers", code="bad-layout"
        )
    count, data, redundancy = _disperse_counts(len(bricks), count, data, redundancy)
    if count < 3:
        raise Refused(f"disperse count must be at least 3, not {count}", code="bad-layout")
    if redundancy < 1 or 2 * redundancy >= count:
        raise Refused(
            f"redundancy {redundancy} is not possible with disperse {count}",
            hint=f"redundancy can be {'1' if count < 5 else f'1 to {(count - 1) // 2}'}; the "
            "remaining bricks of each set hold data",
            code="bad-layout",
        )
    if data > DISPERSE_DATA_MAX:
        raise Refused(
            f"disperse-data {data} exceeds the limit of {DISPERSE_DATA_MAX}; use fewer data "
            "bricks in each disperse set",
            code="bad-layout",
        )
    check_multiple(len(bricks), count, "disperse")
    return Layout(type=SubvolumeType.DISPERSE, set_size=count, bricks=bricks, redundancy=redundancy)


def _disperse_counts(bricks: int, count: int, data: int, redundancy: int) -> tuple[int, int, int]:
    """Derive the missing counts from count = data + redundancy, and return all three.

    If the count cannot be derived, it defaults to the number of bricks.
    """
    if data and redundancy and count and count != data + redundancy:
        raise Refused(
            f"disperse {count} does not equal disperse-data {data} + redundancy {redundancy}; "
            "correct one of the counts, or omit one",
            code="bad-layout",
        )
    if data and redundancy:
        count = data + redundancy
    count = count or bricks
    if data == 1:
        raise Refused("disperse-data must be greater than 1", code="bad-layout")
    if data and not redundancy:
        if data >= count or count - data >= data:
            raise Refused(
                f"disperse-data {data} is not possible with disperse {count}",
                hint="disperse-data must be more than half of the disperse count and less than "
                "the disperse count",
                code="bad-layout",
            )
        redundancy = count - data
    if not redundancy:
        redundancy = default_redundancy(count) if count >= 3 else 1
    return count, count - redundancy, redundancy


def of_subvols(subvols: list[SubvolRequest]) -> Layout:
    """Return the layout for GlusterD2's request form, a list of identically shaped subvolumes."""
    layouts = [_of_subvol(s) for s in subvols]
    first = layouts[0]
    for number, layout in enumerate(layouts, 1):
        if msgspec.structs.replace(layout, bricks=first.bricks) != first:
            raise Refused(
                f"subvolume {number} has a different shape from the first subvolume",
                hint="use the same type and counts for all subvolumes of a volume",
                code="bad-layout",
            )
    bricks = tuple(b for layout in layouts for b in layout.bricks)
    return msgspec.structs.replace(first, bricks=bricks)


def _of_subvol(subvol: SubvolRequest) -> Layout:
    kind = subvol.type.lower()
    for brick in subvol.bricks:
        if brick.type.lower() not in ("", "brick", "arbiter"):
            raise Refused(
                f"unknown brick type {shown(brick.type)!r} for "
                f"{shown(brick.peerid)}:{shown(brick.path)}",
                hint="use brick or arbiter",
                code="bad-layout",
            )
    bricks = tuple(BrickPlace(b.peerid, b.path, b.type.lower() == "arbiter") for b in subvol.bricks)
    arbiters = [i for i, b in enumerate(bricks) if b.arbiter]
    if not bricks:
        raise Refused(
            "a subvolume has no bricks; list at least one brick in each subvolume", code="no-bricks"
        )
    check_counts(subvol, kind)
    if kind in ("", "distribute"):
        if arbiters or subvol.replica or subvol.arbiter:
            raise Refused(
                "a distribute subvolume cannot have replicas or an arbiter; omit them, or use "
                "type replicate",
                code="bad-layout",
            )
        return Layout(type=SubvolumeType.DISTRIBUTE, set_size=1, bricks=bricks)
    if kind == "replicate":
        return _subvol_replicate(subvol, bricks, arbiters)
    if kind in ("disperse", "erasure"):
        if arbiters:
            raise Refused(
                "a disperse subvolume cannot have an arbiter; remove the arbiter, or use type "
                "replicate",
                code="bad-layout",
            )
        layout = _disperse(
            bricks, subvol.disperse_count, subvol.disperse_data, subvol.disperse_redundancy
        )
        if layout.set_size != len(bricks):
            raise Refused(
                f"a disperse subvolume has {counted(len(bricks), 'brick')}, but its counts "
                f"require {layout.set_size}; correct the counts or the list of bricks",
                code="bad-layout",
            )
        return layout
    raise Refused(
        f"unknown subvolume type {shown(subvol.type)!r}",
        hint="use distribute, replicate or disperse",
        code="bad-layout",
    )


def check_counts(subvol: SubvolRequest, kind: str) -> None:
    """Refuse counts that do not apply to the subvolume's type, because they indicate a mistake."""
    disperse = subvol.disperse_count or subvol.disperse_data or subvol.disperse_redundancy
    if disperse and kind in ("", "distribute", "replicate"):
        raise Refused(
            f"a {kind or 'distribute'} subvolume cannot have disperse counts; omit them, or use "
            "type disperse",
            code="bad-layout",
        )
    if (subvol.replica or subvol.arbiter) and kind in ("disperse", "erasure"):
        raise Refused(
            "a disperse subvolume cannot have replicas or an arbiter; omit them, or use type "
            "replicate",
            code="bad-layout",
        )


def _subvol_replicate(
    subvol: SubvolRequest, bricks: tuple[BrickPlace, ...], arbiters: list[int]
) -> Layout:
    if subvol.arbiter or arbiters:
        if subvol.arbiter != 1 or subvol.replica not in (2, 3) or len(arbiters) != 1:
            raise Refused(
                "an arbiter subvolume requires replica 2, arbiter 1 and exactly one brick of "
                "type arbiter",
                code="bad-layout",
            )
        if len(bricks) != 3:
            raise Refused(
                "number of bricks is not a multiple of replica count "
                f"({counted(len(bricks), 'brick')}, replica 2 arbiter 1 requires 3)",
                code="bad-layout",
            )
        if arbiters[0] != 2:  # Clients expect the arbiter to be the last brick of its set.
            bricks = (*[b for b in bricks if not b.arbiter], bricks[arbiters[0]])
        return Layout(type=SubvolumeType.REPLICATE, set_size=3, bricks=bricks, arbiter=1)
    replica = subvol.replica or len(bricks)
    if replica < 2:
        raise Refused(f"replica count must be greater than 1, not {replica}", code="bad-layout")
    if replica != len(bricks):
        raise Refused(
            "number of bricks is not a multiple of replica count "
            f"({counted(len(bricks), 'brick')} in a subvolume, replica {replica})",
            code="bad-layout",
        )
    return Layout(type=SubvolumeType.REPLICATE, set_size=replica, bricks=bricks)


def subvolumes(
    layout: Layout, bricks: list[Brick], thin_arbiter: ThinArbiter | None
) -> tuple[Subvolume, ...]:
    """Build the subvolume records for a layout.

    A distribute volume has a single subvolume that holds all bricks, each of which is a DHT leaf.
    """
    if layout.type is SubvolumeType.DISTRIBUTE:
        return (Subvolume(type=layout.type, bricks=tuple(bricks)),)
    size = layout.set_size
    replicate = layout.type is SubvolumeType.REPLICATE
    return tuple(
        Subvolume(
            type=layout.type,
            bricks=own,
            replica_count=size if replicate else 0,
            arbiter_count=layout.arbiter,
            disperse_count=0 if replicate else size,
            redundancy_count=layout.redundancy,
            thin_arbiter=thin_arbiter,
        )
        for own in in_sets(bricks, size)
    )
