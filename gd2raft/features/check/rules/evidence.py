"""Everything that the bricks of a volume know about one path. The rules read nothing else."""

import stat
from collections.abc import Collection, Mapping

import msgspec
from msgspec.structs import replace

from gd2raft.core.copies.entries import CHUNK_BYTES, UNREADABLE, Entry, Look, SetShape, Summed
from gd2raft.features.check.rules.contents import Contents, Vote, agree

Identity = tuple[int, str]


class File(msgspec.Struct, frozen=True, kw_only=True):
    """One of the files that a name stands for within a set. All directories count as one file.

    named: The bricks on which the name leads to this file.
    copies: Those bricks' copies, and the copies that others have under another name or none.
    contents, sums: The comparison of the copies and their SHA-256, as far as they have been read.
    shardless: Whether every brick of the volume was found to have no shard with its gfid.
    """

    identity: Identity
    named: frozenset[int]
    copies: dict[int, Look]
    contents: Contents | None = None
    sums: dict[int, Summed] = {}
    shardless: bool = False

    @property
    def entries(self) -> dict[int, Entry]:
        return {position: look.entry for position, look in self.copies.items() if look.entry}

    @property
    def gfid(self) -> str:
        return self.identity[1]

    @property
    def is_directory(self) -> bool:
        return stat.S_ISDIR(self.identity[0])

    @property
    def is_regular(self) -> bool:
        return stat.S_ISREG(self.identity[0])

    @property
    def is_foreign(self) -> bool:
        """Whether it was put into the bricks directly, or has lost its gfid everywhere."""
        return not self.gfid and not any(entry.gfid for entry in self.entries.values())

    @property
    def is_pointer(self) -> bool:
        """Whether it is a link file of the distribute layer that holds no data."""
        return all(
            look.entry and look.entry.is_link_file and not holds_data(look)
            for look in self.copies.values()
        )

    @property
    def is_disused(self) -> bool:
        """Whether it is a link file that a migration or a new layout has left without a purpose.

        A client that deletes or renames the file does not see it, so it proves no loss.
        """
        return self.is_pointer and any(look.bypassed for look in self.copies.values())

    def points_to(self, targets: Collection[tuple[str, str]]) -> bool:
        """Return whether it is a link file to one of these pairs of a subvolume and a gfid."""
        links = ((entry.placement, self.gfid) for entry in self.entries.values())
        return self.is_pointer and any(link in targets for link in links)

    @property
    def backers(self) -> frozenset[int]:
        """The bricks that vouch for the name. A client's deletion leaves no copy without a name."""
        return self.named | {position for position, look in self.copies.items() if not look.names}

    @property
    def vote(self) -> Vote:
        return self.contents.vote if self.contents else Vote()


class SetEvidence(msgspec.Struct, frozen=True, kw_only=True):
    """A path within one set. `looks` has the online bricks, by position.

    signatures_hold: Whether bitrot detection has seen every write since it signed the files.
    unproven: The data that an earlier check has seen without a proof, as data.unproven() names it.
    awaited: The bricks on which self-heal has yet to create or replace a directory further up.
    crashed: The bricks whose machines have crashed since the path was last known to be sound.
    unfilled: The bricks that have not finished their first heal.
    """

    shape: SetShape
    looks: dict[int, Look]
    files: tuple[File, ...] = ()
    signatures_hold: bool = False
    unproven: tuple[str, ...] = ()
    awaited: frozenset[int] = frozenset()
    crashed: frozenset[int] = frozenset()
    unfilled: frozenset[int] = frozenset()

    @property
    def witnesses(self) -> frozenset[int]:
        """The bricks that kept running, and that had finished their first heal."""
        return frozenset(range(len(self.shape.clients))) - self.crashed - self.unfilled

    @property
    def is_whole(self) -> bool:
        return len(self.looks) + len(self.awaited) == len(self.shape.clients)

    def named_at(self, position: int | None) -> File | None:
        return next((file for file in self.files if position in file.named), None)


class Home(msgspec.Struct, frozen=True):
    """Where a brick has a directory. `entry` is its parent's gfid, a slash and its name."""

    path: str
    entry: str


class Evidence(msgspec.Struct, frozen=True, kw_only=True):
    """A path in all sets. Here bricks are numbered through the volume, set after set.

    subvolumes: The names by which link files point to the sets.
    homes: For the gfid of each directory at this path, where the bricks have that directory.
    miscounted: By how much quota's counts of a directory are wrong, on the bricks where they are.
    ownerless: Whether the path is a shard of a file that no brick has.
    """

    path: str
    sets: tuple[SetEvidence, ...]
    subvolumes: tuple[str, ...]
    homes: dict[str, dict[int, Home]] = {}
    miscounted: dict[int, str] = {}
    ownerless: bool = False

    @property
    def width(self) -> int:
        return len(self.sets[0].shape.clients)

    @property
    def is_whole(self) -> bool:
        return all(each.is_whole for each in self.sets)

    @property
    def looks(self) -> dict[int, Look]:
        found = {}
        for set_index, each in enumerate(self.sets):
            for position, look in each.looks.items():
                found[set_index * self.width + position] = look
        return found


def holds_data(look: Look) -> bool:
    return bool(look.entry and look.entry.size and look.allocated)


def without_stray_twins(shape: SetShape, looks: Mapping[int, Look]) -> dict[int, Look]:
    """Treat an empty second name of a directory as a copy, unless a client can have created it."""
    found = dict(looks)
    twins = [look for look in looks.values() if look.twin]
    if len(twins) >= max(2, shape.quorum()):
        return found
    for position, look in looks.items():
        if look.entry and look.twin == "empty":
            entry = replace(look.entry, gfid="", fault="")
            found[position] = replace(look, entry=entry, former_gfid=look.entry.gfid)
    return found


def gfids_to_find(looks: Mapping[int, Look]) -> list[str]:
    """Return the gfids of the files that some bricks may have under another name or none."""
    files = [look for look in looks.values() if look.entry and not look.entry.is_directory]
    gfids = [look.entry.gfid for look in files if look.entry]
    wanted = {*gfids, *(look.former_gfid for look in files)} - {""}
    return sorted(gfid for gfid in wanted if gfids.count(gfid) < len(looks))


def files_of(
    shape: SetShape, looks: Mapping[int, Look], by_gfid: Mapping[str, Mapping[int, Look]]
) -> tuple[File, ...]:
    """Group the copies by file. `by_gfid` has what the bricks found for gfids_to_find()."""
    found = {}
    for gfid, each in by_gfid.items():
        found[gfid] = {
            position: look for position, look in each.items() if look.by_gfid and look.entry
        }
    named: dict[Identity, dict[int, Look]] = {}
    for position, look in looks.items():
        if look.entry is not None:
            named.setdefault(_identity(shape, position, looks, found), {})[position] = look
    files = []
    for identity, named_copies in sorted(named.items()):
        file_type, gfid = identity
        candidates = found.get(gfid, {}) | named_copies
        copies = {}
        for position, look in sorted(candidates.items()):
            if look.entry and look.entry.identity[0] == file_type:
                copies[position] = look
        files.append(File(identity=identity, named=frozenset(named_copies), copies=copies))
    return tuple(files)


def _identity(
    shape: SetShape,
    position: int,
    looks: Mapping[int, Look],
    found: Mapping[str, Mapping[int, Look]],
) -> Identity:
    """Return which file a name stands for, even if the gfid on it is wrong or lost."""
    look = looks[position]
    entry = looks[position].entry
    assert entry is not None
    if entry.is_directory:
        return stat.S_IFDIR, ""
    if entry.gfid and not entry.fault:
        return entry.identity
    for gfid, copies in found.items():
        if position in copies and copies[position].inode == look.inode:
            return entry.identity[0], gfid
    if entry.gfid and entry.fault != "no-handle":
        return entry.identity
    if not shape.is_dispersed:
        return entry.identity
    # A fragment that has lost its gfid is no file of its own, if it fits the others' file.
    for each in looks.values():
        other = each.entry
        if other is None or not other.gfid or other.fault == "no-handle":
            continue
        if position not in found.get(other.gfid, {}) and _may_be_fragment(entry, other):
            return other.identity
    return entry.identity


def _may_be_fragment(entry: Entry, other: Entry) -> bool:
    """Return whether an entry without a link fits another's file. Its contents are verified later."""
    same_version = entry.version == other.version or not int(entry.version or "0", 16)
    sized = entry.size == other.size and entry.size > 0 and entry.size % CHUNK_BYTES == 0
    return entry.is_regular and other.is_regular and sized and same_version


def look_alike(shape: SetShape, entries: Mapping[int, Entry], bricks: int) -> bool:
    """Return whether the copies on this many bricks are flawless, so that they need no judgement."""
    first = next(iter(entries.values()))
    if len(entries) < bricks or first.fault or first.accuses or not first.gfid:
        return False
    for brick, entry in entries.items():
        if entry.digest == UNREADABLE:
            return False
        if entry != first:
            size = first.size if brick == shape.arbiter else entry.size
            has_own = entry.is_regular and (brick == shape.arbiter or shape.fragments > 1)
            if not has_own or replace(entry, size=size, digest=first.digest) != first:
                return False
    if shape.fragments > 1 and first.digest and first.is_regular:
        return agree(shape, {b: e.digest for b, e in entries.items()})
    return True
