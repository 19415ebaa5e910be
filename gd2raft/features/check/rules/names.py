"""Decides which file a name stands for within a set, and how each brick gets that file."""

from collections.abc import Iterator
from functools import partial

import msgspec

from gd2raft.core.copies.entries import SetShape
from gd2raft.features.check.rules import marks
from gd2raft.features.check.rules.comparisons import same_data
from gd2raft.features.check.rules.evidence import File, SetEvidence
from gd2raft.features.check.rules.verdicts import CHOSEN, Remedy, Verdict, verdict

LINKS: dict[str, tuple[str, Remedy]] = {
    "no-handle": ("its link in .glusterfs is missing or wrong", "link"),
    "other-handle": ("its link in .glusterfs is a separate file", "relink"),
}


class Around(msgspec.Struct, frozen=True, kw_only=True):
    """What the other sets add to the evidence of one set.

    directory_gfid: The gfid that all directories at this path get.
    has_directory, has_file: Whether a set has the directory on a majority, or the real file at all.
    targets: The subvolume and gfid of each real file, and whether a majority of its set has it.
    is_shard: Whether the path is a shard of a file that exists.
    """

    directory_gfid: str = ""
    has_directory: bool = False
    has_file: bool = False
    targets: dict[tuple[str, str], bool] = {}
    is_shard: bool = False


class Naming(msgspec.Struct, frozen=True):
    """`file` keeps the name, and None means that the name goes. An empty `proof` decides nothing."""

    file: File | None = None
    proof: str = ""


def decide_by_proof(found: SetEvidence, around: Around) -> Naming:
    """Bricks that lack a file do not prove that it was deleted, so they never win alone."""
    shape = found.shape
    files = sorted(found.files, key=_rank, reverse=True)
    for file in files:
        backers = set(file.backers)
        for other in files:
            if other is not file and same_data(shape, file, other):
                backers |= other.backers
        if len(backers) >= shape.quorum() or backers == found.looks.keys():
            return Naming(file, majority(shape, len(backers)))

    # No file has a majority. It keeps the name only if something else speaks for it.
    first = files[0]
    is_only_file = len(files) == 1
    if is_only_file and _was_missed_by_minority(found, first):
        return Naming(first, "the marks of its directory say that the others have missed it")
    if is_only_file and around.is_shard and _can_be_read(found, first):
        return Naming(first, "its file would have a hole without this shard")
    if all(file.is_disused for file in files):
        return Naming(None, "the link file holds no data, and no client uses it")
    for file in files:
        if len(file.named) >= shape.fragments and file.points_to(around.targets):
            proven_targets = [target for target, is_sure in around.targets.items() if is_sure]
            if file.points_to(proven_targets):
                return Naming(file, "clients find the file through this link file")
            return Naming()  # The link file waits for the choice about its target.
    if all(file.is_disused or (around.has_file and file.is_pointer) for file in files):
        return Naming(None, "the link file holds no data")
    if is_only_file and first.is_directory and around.has_directory:
        return Naming(first, "another subvolume has it")
    # What GlusterFS has written to an arbiter or to a few fragments is not a whole file.
    partial_copy = shape.is_dispersed or first.named == {shape.arbiter}
    fragmentary = partial_copy and any(look.served for look in first.copies.values())
    if is_only_file and first.is_foreign and not fragmentary:
        return Naming(first, "it exists nowhere else")
    return Naming()


def _can_be_read(found: SetEvidence, file: File) -> bool:
    """Return whether a file's data is on bricks on which no crash can have brought it back."""
    holders = file.named - found.crashed - {found.shape.arbiter}
    is_data = file.is_regular and not file.is_foreign and not file.is_pointer
    return is_data and len(holders) >= found.shape.fragments


def _was_missed_by_minority(found: SetEvidence, file: File) -> bool:
    """Return whether the replicas that lack a file are few, and are marked as having missed names."""
    shape = found.shape
    lacking = found.looks.keys() - file.named
    stale = marks.stale_names(shape, found.looks)
    if shape.is_dispersed or not stale:
        return False
    return lacking <= stale and len(lacking) < shape.quorum()


def decide_by_choice(found: SetEvidence, around: Around, source: int) -> Naming:
    """Give the name to the file that the brick `source` has, or remove it if that has none."""
    file = found.named_at(source) or next((f for f in found.files if source in f.backers), None)
    if file is None and around.is_shard:  # Without the shard, its file would have a hole.
        return Naming(max(found.files, key=_rank), CHOSEN)
    return Naming(file, CHOSEN)


def _rank(file: File) -> tuple[object, ...]:
    linked = sum(not entry.fault for entry in file.entries.values())
    return not file.is_foreign, len(file.backers), linked, file.identity


def majority(shape: SetShape, agreeing: int, *, data: bool = False) -> str:
    total = len(shape.data_bricks if data else shape.clients)
    return f"{agreeing} of {total} {'fragments' if shape.fragments > 1 else 'copies'} agree"


def problem(found: SetEvidence) -> Verdict:
    """Describe how the bricks disagree about the name, without a remedy."""
    first, *others = found.files
    if others:
        return verdict("gfid", "the name stands for different files", found.looks, question="names")
    if not first.is_foreign:
        lacking = found.looks.keys() - first.named
        return verdict("missing", "it is missing from some bricks", lacking, question="names")
    if any(look.served for look in first.copies.values()):
        return verdict("foreign", "it has no gfid of its own", first.named, question="names")
    return verdict("foreign", "it was not created through a mount", first.named, question="names")


def actions(found: SetEvidence, naming: Naming, around: Around) -> Iterator[Verdict]:
    """Yield what makes the name lead to the file on every brick. `create` has no source yet."""
    file = naming.file
    about = problem(found)
    act = partial(verdict, about.kind, about.detail, proof=naming.proof, question="names")
    for other in found.files:
        if other is not file:
            good = file.named if file else ()
            yield act(other.named, "remove", good, gfid=other.gfid, directory=other.is_directory)
    if file is None:
        return
    if needs_import(found.shape, file):
        yield act(file.named, "import", file.named)
        return
    if file.is_foreign and not (file.is_directory and around.directory_gfid):
        yield act(file.named, "adopt", file.named)
    else:
        gfid = around.directory_gfid if file.is_directory else file.gfid
        yield from _labels(file, gfid, chosen=naming.proof == CHOSEN)
    if unnamed := file.copies.keys() - file.named:
        yield act(unnamed, "name", file.named)
    if lacking := found.looks.keys() - file.copies.keys():
        yield act(lacking, "create")


def needs_import(shape: SetShape, file: File) -> bool:
    """Return whether a foreign file is in a form or on a brick that self-heal cannot copy from."""
    if not file.is_regular:
        return False
    if not file.is_foreign:  # Any lookup gives it a gfid, but leaves its data as it is.
        entry, *others = file.entries.values()
        is_raw = entry.encoding == "" and not int(entry.version or "0", 16)
        unusable = is_raw if shape.is_dispersed else file.named == {shape.arbiter}
        return unusable and entry.size > 0 and not others
    if shape.is_dispersed:
        return not any(entry.encoding for entry in file.entries.values())
    return file.named == {shape.arbiter}


def _labels(file: File, gfid: str, *, chosen: bool) -> Iterator[Verdict]:
    entries = {
        position: entry for position, entry in file.entries.items() if position in file.named
    }
    wrong = {position for position, entry in entries.items() if entry.gfid != gfid}
    if wrong and file.is_directory:
        detail = "the bricks disagree about the gfid of the directory"
        yield verdict("gfid", detail, wrong, "merge", gfid=gfid)
    elif wrong:
        yield verdict("gfid", "its gfid is wrong or lost", wrong, "label")
    for fault, (detail, remedy) in LINKS.items():
        bad = {position for position, entry in entries.items() if entry.fault == fault} - wrong
        if bad:
            yield verdict("gfid-link", detail, bad, remedy, question="names", chosen=chosen)
