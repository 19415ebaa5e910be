"""Judges the copies of one path within a set: what is wrong, and whether a good copy is proven.

Self-heal never compares bricks. It repairs only what another brick marked when a write failed. A
difference with such a mark is left to self-heal. Any other difference is damage, provided that no
client was changing the file while the bricks were read.
"""

from __future__ import annotations

import stat
from collections import Counter
from collections.abc import Collection, Hashable, Iterable, Mapping
from typing import Literal

import msgspec
from msgspec.structs import replace

from gd2raft.core.copies import sources
from gd2raft.core.copies.contents import Contents, agree, outvoted
from gd2raft.core.copies.entries import (
    DATA,
    DIRTY,
    METADATA,
    NAMES,
    UNREADABLE,
    Entry,
    Look,
    Marks,
    SetShape,
)

Remedy = Literal["", "link", "rebuild", "remove", "data", "metadata", "index", "unprotect"]
"""link: restore the handle. rebuild: set the bad copy aside, if any, and create it again. remove:
set it aside. data, metadata: mark it for self-heal. index: put existing marks on self-heal's list.
unprotect: clear the flags that keep self-heal from writing.
"""
CHOSEN = "you chose it"
UNSIGNED = "the contents do not match their bitrot signature"


class Verdict(msgspec.Struct, frozen=True):
    """One kind of damage. Without a `remedy`, `bad` holds all copies that disagree.

    `doubt` says what the proof lacks, whether or not that prevents the repair.
    """

    kind: str
    detail: str
    bad: tuple[int, ...]
    remedy: Remedy = ""
    good: tuple[int, ...] = ()
    proof: str = ""
    doubt: str = ""


class Judgement(msgspec.Struct, kw_only=True):
    """`healing` means that self-heal has work to do. `comparable` lists the bricks whose contents
    should be compared.
    """

    verdicts: list[Verdict] = []
    healing: bool = False
    comparable: list[int] = []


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
            has_own = stat.S_ISREG(entry.mode) and (brick == shape.arbiter or shape.fragments > 1)
            if not has_own or replace(entry, size=size, digest=first.digest) != first:
                return False
    if shape.fragments > 1 and first.digest and stat.S_ISREG(first.mode):
        return agree(shape, {b: e.digest for b, e in entries.items()})
    return True


def below_same_parent(looks: Mapping[int, Look]) -> dict[int, Look]:
    """Leave out the bricks on which a difference begins further up."""
    parents = Counter(look.parent for look in looks.values() if look.parent)
    usual = parents.most_common(1)[0][0] if parents else None
    return {brick: look for brick, look in looks.items() if look.parent == usual}


def judge(
    shape: SetShape,
    looks: Mapping[int, Look],
    contents: Contents | None = None,
    source: int | None = None,
) -> Judgement:
    """Judge a path. `source` is the brick whose copy an administrator has declared to be good."""
    return _Judge(shape, below_same_parent(looks), contents, source).judgement()


class _Judge:
    def __init__(
        self, shape: SetShape, looks: dict[int, Look], contents: Contents | None, source: int | None
    ) -> None:
        self.shape, self.looks, self.contents, self.source = shape, looks, contents, source
        self.entries = {brick: look.entry for brick, look in looks.items() if look.entry}
        self.result = Judgement()
        self.witnesses = 0

    def judgement(self) -> Judgement:
        if self.entries and self._names():
            sound = self._faults()
            if not self._marks(sound):
                damaged = bool(self.result.verdicts)
                self._metadata(sound)
                self._data(sound)
                if not damaged and self.result.verdicts and self._is_interrupted_change():
                    self._leave_to_self_heal(sound)
            self._require_source()
        if self.result.healing and (bad := [b for b, k in self.looks.items() if k.immutable]):
            self.result = Judgement(verdicts=[])
            detail = "self-heal cannot change it, because of an immutable or append-only flag"
            self._add("immutable", detail, bad, "unprotect")
        verdicts = self.result.verdicts
        if not all(verdict.remedy for verdict in verdicts):
            # Rebuilding from copies that disagree would give one of them a false majority.
            self.result.verdicts = [
                v if v.remedy == "link" else replace(v, remedy="") for v in verdicts
            ]
        return self.result

    def _add(self, kind: str, detail: str, bad: Iterable[int], remedy: Remedy = "") -> None:
        self.result.verdicts.append(Verdict(kind, detail, tuple(sorted(bad)), remedy))

    def _vote(
        self, values: Mapping[int, Hashable], *, data: bool = False
    ) -> tuple[frozenset[int] | None, str]:
        """Return the bricks with a wrong value, or None if that is unknown, and the proof."""
        chooses = self.shape.kind == "replicate" or values.get(self.source or 0) is None
        if self.source is not None and self.source in values and chooses:
            return frozenset(b for b in values if values[b] != values[self.source]), CHOSEN
        wrong = outvoted(values, self.shape.quorum(data=data))
        return wrong, self._majority(len(values) - len(wrong or ()), data=data)

    def _majority(self, agreeing: int, *, data: bool) -> str:
        total = len(self.shape.data_bricks if data else self.shape.clients)
        return (
            f"{agreeing} of {total} {'fragments' if self.shape.fragments > 1 else 'copies'} agree"
        )

    def _proven(
        self, verdict: Verdict, voters: Collection[int], wrong: Collection[int] | None, proof: str
    ) -> None:
        """Add a verdict with the outcome of a vote, unless all copies agree."""
        good = tuple(sorted(set(voters) - set(wrong or ())))
        if wrong is None or not set(good) - {self.shape.arbiter}:
            self.result.verdicts.append(replace(verdict, bad=tuple(sorted(voters)), remedy=""))
        elif wrong:
            bad = tuple(sorted(wrong))
            self.result.verdicts.append(replace(verdict, bad=bad, good=good, proof=proof))

    def _accused(self, marks: Iterable[Marks], counter: int) -> set[int]:
        names = {name for each in marks for name, counts in each.items() if counts[counter]}
        return {brick for brick, name in enumerate(self.shape.clients) if name in names}

    def _names(self) -> bool:
        """Judge which file the name stands for. Keep only its copies, and return whether any exist."""
        if not any(entry.gfid for entry in self.entries.values()):
            if any(self.looks[brick].served for brick in self.entries):
                self._add("gfid", "it has lost its gfid", self.entries)
            elif self._directory_has_source() is not None:
                self.result.healing = True
            else:
                # A volume can be created over existing files, which get a gfid at their first use.
                stray = len(self.entries) < len(self.looks)
                detail = "it was not created through a mount"
                self._add("foreign", detail, self.entries, "remove" if stray else "")
            return False
        names = {b: self.entries[b].identity if b in self.entries else None for b in self.looks}
        if len(set(names.values())) == 1:
            return True
        conflict = len(set(names.values()) - {None}) > 1
        verdict = Verdict("missing", "it is missing from some bricks", (), "rebuild")
        if conflict:
            verdict = Verdict("gfid", "the name stands for different files", (), "rebuild")
        wrong, proof = self._vote(names)
        if (has_source := self._directory_has_source()) is not None:
            if has_source or not conflict:
                self.result.healing = True
                return False
            wrong = wrong if proof == CHOSEN else None
        winner = next((b for b in names if wrong is not None and b not in wrong), None)
        if winner is None or not (winner in self.entries and self.entries[winner].gfid):
            # Bricks that lack a file do not prove that it was deleted. This may be its last copy.
            if winner is not None and winner not in self.entries and proof == CHOSEN:
                self._proven(replace(verdict, remedy="remove"), names, wrong, proof)
            else:
                lacking = names.keys() - self.entries.keys()
                self._add(verdict.kind, verdict.detail, names if conflict else lacking)
            return False
        self._proven(verdict, names, wrong, proof)
        self.entries = {b: entry for b, entry in self.entries.items() if names[b] == names[winner]}
        return True

    def _directory_has_source(self) -> bool | None:
        """Return whether self-heal knows which brick has the directory's current names.

        Return None if the directory is not waiting for self-heal.
        """
        marks = [look.parent_marks for look in self.looks.values()]
        dirty = any(DIRTY in each for each in marks)
        if self.shape.kind == "disperse":
            return dirty or len({look.parent_version for look in self.looks.values()}) > 1 or None
        if accused := self._accused(marks, NAMES):
            return len(accused) < len(self.shape.clients)
        return False if dirty else None

    def _faults(self) -> list[int]:
        """Judge what is wrong with each copy on its own, and return the usable copies."""
        faults: dict[int, str] = {brick: entry.fault for brick, entry in self.entries.items()}
        faults |= dict.fromkeys(self.contents.unreadable if self.contents else (), "unreadable")
        remedies: dict[str, tuple[str, str, Remedy]] = {
            "no-handle": ("gfid-link", "its link in .glusterfs is missing or wrong", "link"),
            "other-handle": ("gfid-link", "its link in .glusterfs is a separate file", "rebuild"),
            "bad-file": ("bad-file", "bitrot detection has marked it as corrupted", "rebuild"),
            "unreadable": ("unreadable", "the disk cannot read it", "rebuild"),
        }
        for fault, (kind, detail, remedy) in remedies.items():
            if bad := [brick for brick in self.entries if faults[brick] == fault]:
                self._add(kind, detail, bad, remedy)
        return [brick for brick in self.entries if faults[brick] in ("", "no-handle")]

    def _marks(self, sound: list[int]) -> bool:
        """Judge the marks of self-heal, and return whether they explain the differences."""
        if self.shape.kind == "disperse":
            stale = outvoted({b: self.entries[b].version for b in sound}, self.shape.fragments)
            if stale is None and len(self.looks) == len(self.shape.clients):
                self._add("split-brain", "too few fragments have the same version", sound)
                return True
            marked = stale != frozenset()
            current = [brick for brick in sound if brick not in (stale or ())]
        else:
            marks = [self.looks[brick].marks for brick in self.entries]
            accused = [self._accused(marks, counter) for counter in (DATA, METADATA, NAMES)]
            if self._split_brain(accused, sound):
                return True
            marked = any(accused)
            current = [brick for brick in sound if brick not in accused[DATA]]
        if marked and self.result.verdicts:  # The damage is why self-heal cannot finish.
            self._data(current)
        elif marked:
            self._leave_to_self_heal(set(sound) - set(current) or sound)
            if self.result.verdicts and self.shape.kind == "disperse":
                self._data(current)  # Self-heal would compute the stale fragments from these.
        return marked

    def _leave_to_self_heal(self, stale: Iterable[int]) -> None:
        self.result = Judgement(verdicts=[])
        if any(self.looks[brick].indexed for brick in self.entries):
            self.result.healing = True
        else:
            detail = "it is marked for self-heal, but is not on self-heal's list"
            self._add("unhealed", detail, stale, "index")

    def _is_interrupted_change(self) -> bool:
        """Return whether a client left in the middle of a change, and self-heal must settle it.

        A dirty mark names no stale copy, so self-heal guesses. A majority is better evidence.
        For a dispersed file, self-heal only clears the mark.
        """
        if not any(DIRTY in self.looks[brick].marks for brick in self.entries):
            return False
        if self.shape.kind == "disperse":
            return any(entry.is_directory for entry in self.entries.values())
        return not all(verdict.remedy for verdict in self.result.verdicts)

    def _split_brain(self, accused: list[set[int]], sound: list[int]) -> bool:
        data_bricks = [brick for brick in sound if brick != self.shape.arbiter]
        splits: list[tuple[Remedy, list[int], str]] = []
        if accused[DATA] >= set(self.shape.data_bricks):
            splits.append(("data", data_bricks, "the contents"))
            self.result.comparable = data_bricks
        if len(accused[METADATA]) == len(self.shape.clients):
            splits.append(("metadata", sound, "the attributes"))
        for remedy, voters, what in splits:
            detail = f"clients changed {what} of each copy while the other was unreachable"
            wrong = set(sound) - {self.source} if self.source in voters else None
            self._proven(Verdict("split-brain", detail, (), remedy), sound, wrong, CHOSEN)
        return bool(splits)

    def _metadata(self, sound: list[int]) -> None:
        values = {b: (self.entries[b].mode, self.entries[b].attributes) for b in sound}
        if len(set(values.values())) > 1:
            seen = dict.fromkeys(self.looks[brick].owner for brick in sound)
            detail = "the extended attributes differ"
            if len(seen) > 1:
                detail = f"the mode or owner differs ({' and '.join(seen)})"
            self._proven(Verdict("metadata", detail, (), "metadata"), sound, *self._vote(values))

    def _data(self, sound: list[int]) -> None:
        entries = {b: self.entries[b] for b in sound}
        self.witnesses = len(entries)
        if all(stat.S_ISLNK(entry.mode) for entry in entries.values()):
            if len({(e.size, e.digest) for e in entries.values()}) > 1:
                verdict = Verdict("contents", "the link has different targets", (), "rebuild")
                targets = {b: (e.size, e.digest) for b, e in entries.items()}
                self._proven(verdict, entries, *self._vote(targets))
            return
        copies = {b: entry for b, entry in entries.items() if b != self.shape.arbiter}
        if copies and all(stat.S_ISREG(entry.mode) for entry in entries.values()):
            self._regular_file(copies)

    def _regular_file(self, copies: dict[int, Entry]) -> None:
        self.result.comparable = [*copies, *self._detached(copies)]
        sizes = {brick: entry.size for brick, entry in copies.items()}
        by_size = sources.vote_on_sizes(self.shape, copies)
        self.witnesses = len(self.result.comparable) - len(by_size.wrong or ())
        verdict = Verdict("size", "the copies have different sizes", (), "data")
        wrong, doubt, contents = by_size.wrong, by_size.doubt, self.contents
        chosen = self.source if self.shape.kind == "replicate" and self.source in sizes else None
        if chosen is not None:
            wrong, doubt = frozenset(b for b in sizes if sizes[b] != sizes[chosen]), ""
        if contents is not None and (contents.digests or contents.undecided):
            self.witnesses = len(self.result.comparable)  # The votes on the ranges know better.
            wrong = None if contents.undecided else contents.wrong.intersection(sizes)
            doubt = contents.doubt
            if len(set(sizes.values())) == 1:
                kind = "fragment" if self.shape.kind == "disperse" else "contents"
                detail = f"the contents differ, first in the MiB at offset {contents.offset}"
                verdict = Verdict(kind, detail if contents.digests else UNSIGNED, (), "data")
            elif wrong and by_size.wrong and wrong - by_size.wrong:
                verdict = replace(
                    verdict, detail=f"{verdict.detail}, and their contents differ too"
                )
        proof = self._majority(len(sizes) - len(wrong or ()), data=True)
        if contents is not None and contents.signed:
            proof = "only the trusted data matches its bitrot signature"
        elif chosen is not None:
            proof = CHOSEN
        self._proven(replace(verdict, doubt=doubt), sizes, wrong, proof)

    def _detached(self, copies: Mapping[int, Entry]) -> list[int]:
        """Return the copies that must be replaced for their link, but whose data is evidence."""
        version, stale = next(iter(copies.values())).version, self._stale()
        return [
            brick
            for brick, entry in self.entries.items()
            if (entry.fault, entry.version) == ("other-handle", version)
            and brick not in (*stale, self.shape.arbiter)
        ]

    def _stale(self) -> set[int]:
        if self.shape.kind == "disperse":
            versions = {brick: entry.version for brick, entry in self.entries.items()}
            return set(
                versions if (old := outvoted(versions, self.shape.fragments)) is None else old
            )
        return self._accused((self.looks[brick].marks for brick in self.entries), DATA)

    def _require_source(self) -> None:
        """Withdraw the remedies unless enough current and proven copies remain to heal from."""
        verdicts, dispersed = self.result.verdicts, self.shape.kind == "disperse"
        # A fragment with wrong attributes may have to be created again.
        replacing = ("rebuild", "data", "metadata", "index") if dispersed else ("rebuild", "data")
        losing = {b for v in verdicts if v.remedy in replacing for b in v.bad}
        if not losing:
            return
        stale = set() if any(v.kind == "split-brain" for v in verdicts) else self._stale()
        left = self.entries.keys() - losing - stale - {self.shape.arbiter}
        only_marks = all(verdict.remedy in ("index", "link") for verdict in verdicts)
        if dispersed and not only_marks:
            newest = max(entry.version for entry in self.entries.values())
            left = {b for b in left if self.entries[b].version == newest}
        kept = {brick: self.entries[brick] for brick in sorted(left)}
        replaced = {b: entry for b in losing - stale if (entry := self.looks[b].entry)}
        enough = len(kept) >= self.shape.fragments
        doubt = ""
        if enough:
            doubt = sources.doubt_about(self.shape, kept, replaced, self.witnesses, self.contents)
        proven = only_marks or (enough and self._accepts(doubt, kept))
        if dispersed and not doubt and self.contents is None and any(e.size for e in kept.values()):
            doubt = sources.NOT_READ
        for number, verdict in enumerate(verdicts):
            if verdict.remedy in ("", "link"):
                continue
            if verdict.remedy == "rebuild" and not verdict.good:
                verdict = replace(verdict, good=tuple(kept), proof="no fault is known there")
            if dispersed and enough:
                verdict = replace(verdict, good=tuple(kept))
            if doubt == sources.UNVERIFIED:
                verdict = replace(verdict, proof="no other fragments are intact")
            verdicts[number] = replace(
                verdict, remedy=verdict.remedy if proven else "", doubt=doubt
            )

    def _accepts(self, doubt: str, kept: Collection[int]) -> bool:
        """Return whether a repair may proceed.

        With redundancy 1, no lost fragment could ever be rebuilt from verified data.
        """
        unavoidable = len(self.shape.clients) == self.shape.fragments + 1
        return not doubt or self.source in kept or (doubt == sources.UNVERIFIED and unavoidable)
