"""Judges one path of a volume. It turns the evidence and a choice into actions, and nothing else does.

The verdicts number the bricks through the volume, set after set.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from typing import Any

import msgspec
from msgspec.structs import replace

from gd2raft.core.copies.entries import Entry, shard_of
from gd2raft.features.check.rules import directories, distribution, within_set
from gd2raft.features.check.rules.comparisons import same_data
from gd2raft.features.check.rules.distribution import Spread
from gd2raft.features.check.rules.evidence import Evidence, File, SetEvidence, holds_data
from gd2raft.features.check.rules.gate import clearance, losses
from gd2raft.features.check.rules.names import Around
from gd2raft.features.check.rules.verdicts import CHOSEN, Choice, Loss, Verdict, verdict, withheld
from gd2raft.features.check.rules.within_set import INDEPENDENT, Outcome

UNLINKED = "clients cannot open it by name, because its link file in another subvolume is missing"
LOST_MODE = "it has the mode 1000 of a link file, so clients read it as empty or as zeros"
FULL = "A brick that is too full to keep it deletes it."
FULL_BYTES = 1 << 20
NOWHERE = Choice(frozenset({-1}))
"""The choice of a brick in another set, which lacks whatever this set has."""
BySet = dict[int, list[Verdict]]


class Judgement(msgspec.Struct, frozen=True):
    """`healing` means that self-heal has work to do."""

    verdicts: tuple[Verdict, ...] = ()
    healing: bool = False

    @property
    def actions(self) -> tuple[Verdict, ...]:
        return tuple(each for each in self.verdicts if each.remedy)

    @property
    def is_open(self) -> bool:
        return len(self.actions) < len(self.verdicts)


def judge(evidence: Evidence, choice: Choice = Choice()) -> Judgement:
    proposed = _proposals(evidence, choice)
    return replace(proposed, verdicts=clearance.clear(evidence, proposed.verdicts))


def _proposals(evidence: Evidence, choice: Choice) -> Judgement:
    if evidence.ownerless:
        return Judgement(tuple(_numbered(evidence, _remnants(evidence))))
    width = evidence.width
    holder = min(choice.bricks) // width if choice.bricks else None
    outcomes = _outcomes(
        evidence, holder, replace(choice, bricks=frozenset(b % width for b in choice.bricks))
    )
    healing = any(outcome.healing for outcome in outcomes.values())
    awaited = any(outcome.healing and not outcome.decided for outcome in outcomes.values())
    if evidence.is_whole and not awaited and (moves := tuple(directories.moves(evidence))):
        return Judgement(moves)
    verdicts = {number: list(outcome.verdicts) for number, outcome in outcomes.items()}
    if len(outcomes) > 1 and evidence.is_whole and all(o.decided for o in outcomes.values()):
        verdicts = _across(evidence, outcomes, verdicts, holder)
    found = (*_numbered(evidence, verdicts), *_counts(evidence))
    return Judgement(found if found or healing else tuple(_lost_mode(evidence)), healing)


def _lost_mode(evidence: Evidence) -> Iterator[Verdict]:
    """Report a mode that all copies have lost. It has no remedy, so it must not hold up others."""
    for number, found in enumerate(evidence.sets):
        for file in found.files:
            if any(entry.has_lost_mode for entry in file.entries.values()):
                bricks = (number * evidence.width + at for at in file.named)
                yield verdict("mode", LOST_MODE, bricks)


def _counts(evidence: Evidence) -> Iterator[Verdict]:
    if errors := evidence.miscounted:
        detail = f"quota's counts do not match the files in it ({errors[min(errors)]})"
        yield verdict("usage", detail, errors, "recount")


def _outcomes(evidence: Evidence, holder: int | None, choice: Choice) -> dict[int, Outcome]:
    """Judge each set. `choice` applies to the set `holder`."""
    around = surroundings(evidence)
    outcomes = {
        number: within_set.judge(found, around, choice if number == holder else Choice())
        for number, found in enumerate(evidence.sets)
    }
    if holder is None or not outcomes[holder].decided:
        return outcomes
    kept = outcomes[holder].file
    for number, found in enumerate(evidence.sets):
        # A file belongs in one set, and a directory in all or none. So the choice settles the rest.
        surplus = (
            all(f.is_directory or f.is_pointer for f in found.files)
            if kept is None
            else not (kept.is_directory or kept.is_pointer)
        )
        if surplus and not outcomes[number].decided and not outcomes[number].healing:
            outcomes[number] = within_set.judge(found, replace(around, is_shard=False), NOWHERE)
    return outcomes


def surroundings(evidence: Evidence) -> Around:
    files = [(found, file) for found in evidence.sets for file in found.files]
    return Around(
        directory_gfid=directories.common_gfid(evidence),
        has_directory=any(
            file.is_directory and not file.is_foreign and len(file.named) >= found.shape.quorum()
            for found, file in files
        ),
        has_file=any(not file.is_pointer for _, file in files),
        targets={
            (subvolume, file.gfid): len(file.backers) >= found.shape.quorum()
            for subvolume, found in zip(evidence.subvolumes, evidence.sets, strict=True)
            for file in found.files
            if not file.is_pointer
        },
        is_shard=shard_of(evidence.path) is not None,
    )


def _numbered(evidence: Evidence, verdicts: BySet) -> Iterator[Verdict]:
    # The distribute layer looks the name up in every set, so all of them come first.
    pairs = [(number, each) for number, own in verdicts.items() for each in own]
    for number, each in sorted(pairs, key=lambda pair: pair[1].remedy == "spread"):
        first = number * evidence.width
        bad, good = (tuple(first + at for at in bricks) for bricks in (each.bad, each.good))
        yield replace(each, bad=bad, good=good)


def _remnants(evidence: Evidence) -> BySet:
    """Remove a shard of a deleted file from all bricks, whatever else is wrong with it."""
    return {
        number: [
            verdict(
                "shard",
                "the shard belongs to no file",
                file.named,
                "remove",
                gfid=file.gfid,
                loss="remnant",
                doubt=FULL if _is_full(found) else "",
            )
            for file in found.files
        ]
        for number, found in enumerate(evidence.sets)
    }


def _is_full(found: SetEvidence) -> bool:
    return any(look.free is not None and look.free < FULL_BYTES for look in found.looks.values())


def _across(
    evidence: Evidence, outcomes: Mapping[int, Outcome], verdicts: BySet, holder: int | None
) -> BySet:
    """Add the verdicts about the files that remain in the sets. `holder` is the chosen set."""
    files = {number: outcome.file for number, outcome in outcomes.items() if outcome.file}
    entries = {n: _prevailing(evidence.sets[n], file, verdicts[n]) for n, file in files.items()}
    filled = [n for n, file in files.items() if any(map(holds_data, file.copies.values()))]
    spread = distribution.judge(evidence.subvolumes, entries, filled)
    everyone = range(evidence.width)
    if spread and spread.kind == "lost" and _are_disused(evidence, files.values()):
        spread = None
    if spread is None:
        adopted = [n for n, own in verdicts.items() if any(v.remedy == "adopt" for v in own)]
        for number in adopted:  # Clients look for a file only in the set that its name hashes to.
            about = verdicts[number][0]
            verdicts[number].append(verdict(about.kind, about.detail, everyone, "spread"))
        if not adopted and all(
            v.remedy not in ("", "import") for own in verdicts.values() for v in own
        ):
            for number in _lacking_link(evidence, files):
                verdicts[number].append(verdict("link-file", UNLINKED, everyone, "spread"))
    elif spread.remedy == "spread" and not all(v.remedy for own in verdicts.values() for v in own):
        pass  # A lookup would let self-heal settle the open problem.
    elif spread.remedy == "spread":
        for number in spread.bad:
            verdicts[number].append(
                verdict(spread.kind, spread.detail, everyone, "spread", directory=True)
            )
    elif spread.remedy:
        return {**verdicts, **_removals(evidence, spread, spread.bad, "it holds no data")}
    elif (keeper := _keeper(evidence, spread, files, entries, verdicts, holder)) is not None:
        surplus = (number for number in spread.bad if number != keeper)
        proof = "another subvolume has the same file"
        return {**verdicts, **_removals(evidence, spread, surplus, proof, files[keeper])}
    elif holder is None:
        return _open(spread, verdicts, files)
    else:
        return _by_choice(evidence, spread, verdicts, entries, filled, holder) or _open(
            spread, verdicts, files
        )
    return verdicts


def _lacking_link(evidence: Evidence, files: Mapping[int, File]) -> list[int]:
    """Return the only set in which clients look for a file, if they find nothing there."""
    sought = [{look.sought for look in found.looks.values()} for found in evidence.sets]
    homes = [number for number, each in enumerate(sought) if each != {False}]
    is_certain = len(homes) == 1 and sought[homes[0]] == {True}
    has_file = any(not (file.is_pointer or file.is_directory) for file in files.values())
    return homes if is_certain and has_file and homes[0] not in files else []


def _are_disused(evidence: Evidence, files: Iterable[File]) -> bool:
    return all(
        file.is_disused and all(e.placement in evidence.subvolumes for e in file.entries.values())
        for file in files
    )


def _keeper(
    evidence: Evidence,
    spread: Spread,
    files: Mapping[int, File],
    entries: Mapping[int, Entry],
    verdicts: BySet,
    holder: int | None,
) -> int | None:
    """Return the set that keeps a file of which other sets have only exact duplicates."""
    if spread.kind != "duplicate":
        return None
    keeper = distribution.target_of_move(evidence.subvolumes, {n: entries[n] for n in spread.bad})
    looks = [look for number in spread.bad for look in files[number].copies.values()]
    labels: set[object]
    if keeper is not None and holder in (None, keeper):
        labels = {(k.owner.partition(" ")[2], k.visible) for k in looks if k.visible}
        described = all(any(k.visible for k in files[n].copies.values()) for n in spread.bad)
        if not described or any(v.remedy != "attributes" for v in verdicts[keeper]):
            return None
    else:
        sound = [number for number in spread.bad if not verdicts[number]]
        if (keeper := holder if holder in sound else min(sound, default=None)) is None:
            return None
        labels = {(k.entry.mode, k.entry.attributes) for k in looks if k.entry}
    own = files[keeper]
    shape = evidence.sets[0].shape
    others = (
        file for number in spread.bad if number != keeper for file in evidence.sets[number].files
    )
    return keeper if len(labels) == 1 and all(same_data(shape, own, f) for f in others) else None


def _prevailing(found: SetEvidence, file: File, verdicts: Iterable[Verdict]) -> Entry:
    """Return a copy that shows how the file will look after the actions in its set."""
    wrong = {at for each in verdicts if each.question in ("data", "attributes") for at in each.bad}
    at = min(file.copies, key=lambda at: (at in wrong, at == found.shape.arbiter))
    entry = file.entries[at]
    return entry if file.is_directory else replace(entry, gfid=file.gfid)


def _open(spread: Spread, verdicts: BySet, files: Mapping[int, File]) -> BySet:
    left = {
        number: [v if v.remedy in INDEPENDENT else withheld(v) for v in own]
        for number, own in verdicts.items()
    }
    for number in spread.bad:
        problem = verdict(spread.kind, spread.detail, files[number].named, question="sets")
        left[number].insert(0, problem)
    return left


def _by_choice(
    evidence: Evidence,
    spread: Spread,
    verdicts: BySet,
    entries: Mapping[int, Entry],
    filled: Iterable[int],
    holder: int,
) -> BySet | None:
    """Keep what the chosen set has, or return None if that settles nothing."""
    own = entries.get(holder)
    real = [n for n, e in entries.items() if not e.is_link_file]
    keeps = own is not None and (holder in real or holder in filled)
    has_directory = any(entry.is_directory for entry in entries.values())
    if (real and not keeps) or has_directory != bool(own and own.is_directory):
        return None
    losers = [n for n, e in entries.items() if not (keeps and n == holder) and not e.is_directory]
    changed = {**verdicts, **_removals(evidence, spread, losers, CHOSEN)}
    if keeps and holder not in real:
        bricks = range(evidence.width)
        promote = verdict(spread.kind, spread.detail, bricks, "promote", proof=CHOSEN)
        changed[holder] = [*changed[holder], promote]
    return changed if all(v.remedy for each in changed.values() for v in each) else None


def _removals(
    evidence: Evidence, spread: Spread, sets: Iterable[int], proof: str, kept: File | None = None
) -> BySet:
    """Remove the name from these sets. A lookup then creates the link file that clients need."""
    removals: BySet = {}
    loss: Loss = "remnant" if spread.kind == "lost" else ""
    for number in sets:
        found = evidence.sets[number]
        own = removals.setdefault(number, [])
        for file in found.files:
            about: dict[str, Any] = {"proof": proof, "question": "sets", "gfid": file.gfid}
            removal = verdict(spread.kind, spread.detail, file.named, "remove", **about)
            own += losses.admit(
                found, kept, replace(removal, directory=file.is_directory, loss=loss)
            )
        if spread.kind != "lost" and all(each.remedy for each in own):
            own.append(verdict(spread.kind, spread.detail, range(evidence.width), "spread"))
    return removals
