"""Judges one path of a volume. It turns the evidence and a choice into actions, and nothing else does.

The verdicts number the bricks through the volume, set after set.
"""

import itertools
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
UNLISTED = "no listing shows this directory, because the subvolume that lists it does not have it"
OTHER_PROCESSOR = (
    "some clients may be unable to open it by name, because older versions of GlusterFS look for "
    "this name on another set on ARM than on x86. If your machines mix these processors, set "
    "cluster.lookup-optimize off"
)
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
    positions = frozenset(brick % width for brick in choice.bricks)
    outcomes = _outcomes(evidence, holder, replace(choice, bricks=positions))
    healing = any(outcome.healing for outcome in outcomes.values())
    awaited = any(outcome.healing and not outcome.decided for outcome in outcomes.values())
    if evidence.is_whole and not awaited:
        # A directory that has missed a rename only looks missing, so its name is corrected first.
        moves = tuple(directories.moves(evidence))
        if moves:
            return Judgement(moves)
    verdicts = {set_index: list(outcome.verdicts) for set_index, outcome in outcomes.items()}
    all_decided = all(outcome.decided for outcome in outcomes.values())
    if len(outcomes) > 1 and evidence.is_whole and all_decided:
        verdicts = _judge_across_sets(evidence, outcomes, verdicts, holder)
    found = (*_numbered(evidence, verdicts), *_counts(evidence))
    if not found and not healing:
        found = tuple(_lost_mode(evidence))
    return Judgement(found, healing)


def _lost_mode(evidence: Evidence) -> Iterator[Verdict]:
    """Report a mode that all copies have lost. It has no remedy, so it must not hold up others."""
    for set_index, found in enumerate(evidence.sets):
        for file in found.files:
            if any(entry.has_lost_mode for entry in file.entries.values()):
                bricks = (set_index * evidence.width + position for position in file.named)
                yield verdict("mode", LOST_MODE, bricks)


def _counts(evidence: Evidence) -> Iterator[Verdict]:
    if errors := evidence.miscounted:
        detail = f"quota's counts do not match the files in it ({errors[min(errors)]})"
        yield verdict("usage", detail, errors, "recount")


def _outcomes(evidence: Evidence, holder: int | None, choice: Choice) -> dict[int, Outcome]:
    """Judge each set. `choice` applies to the set `holder`."""
    around = surroundings(evidence)
    outcomes = {}
    for set_index, found in enumerate(evidence.sets):
        own_choice = choice if set_index == holder else Choice()
        outcomes[set_index] = within_set.judge(found, around, own_choice)
    if holder is None or not outcomes[holder].decided:
        return outcomes
    kept = outcomes[holder].file
    for set_index, found in enumerate(evidence.sets):
        # A file belongs in one set, and a directory in all or none. So the choice settles the rest.
        if kept is None:
            surplus = all(file.is_directory or file.is_pointer for file in found.files)
        else:
            surplus = not (kept.is_directory or kept.is_pointer)
        if surplus and not outcomes[set_index].decided and not outcomes[set_index].healing:
            outcomes[set_index] = within_set.judge(found, replace(around, is_shard=False), NOWHERE)
    return outcomes


def surroundings(evidence: Evidence) -> Around:
    """Return what the rules for one set need to know about all sets."""
    has_directory = False
    targets = {}
    for subvolume, found in zip(evidence.subvolumes, evidence.sets, strict=True):
        quorum = found.shape.quorum()
        for file in found.files:
            if file.is_directory and not file.is_foreign and len(file.named) >= quorum:
                has_directory = True
            if not file.is_pointer:
                targets[subvolume, file.gfid] = len(file.backers) >= quorum
    return Around(
        directory_gfid=directories.common_gfid(evidence),
        has_directory=has_directory,
        has_file=bool(targets),
        targets=targets,
        is_shard=shard_of(evidence.path) is not None,
    )


def _numbered(evidence: Evidence, verdicts: BySet) -> Iterator[Verdict]:
    # The distribute layer looks the name up in every set, so all of them come first.
    pairs = [(set_index, each) for set_index, own in verdicts.items() for each in own]
    for set_index, each in sorted(pairs, key=lambda pair: pair[1].remedy == "spread"):
        first = set_index * evidence.width
        bad = tuple(first + position for position in each.bad)
        good = tuple(first + position for position in each.good)
        yield replace(each, bad=bad, good=good)


def _remnants(evidence: Evidence) -> BySet:
    """Remove a shard of a deleted file from all bricks, whatever else is wrong with it."""
    detail = "the shard belongs to no file"
    removals: BySet = {}
    for set_index, found in enumerate(evidence.sets):
        doubt = FULL if _is_full(found) else ""
        removals[set_index] = [
            verdict(
                "shard", detail, file.named, "remove", gfid=file.gfid, loss="remnant", doubt=doubt
            )
            for file in found.files
        ]
    return removals


def _is_full(found: SetEvidence) -> bool:
    return any(look.free is not None and look.free < FULL_BYTES for look in found.looks.values())


def _judge_across_sets(
    evidence: Evidence, outcomes: Mapping[int, Outcome], verdicts: BySet, holder: int | None
) -> BySet:
    """Add the verdicts about the files that remain in the sets. `holder` is the chosen set."""
    files = {}
    entries = {}
    filled = []
    for set_index, outcome in outcomes.items():
        if file := outcome.file:
            files[set_index] = file
            entries[set_index] = _prevailing(evidence.sets[set_index], file, verdicts[set_index])
            if any(map(holds_data, file.copies.values())):
                filled.append(set_index)
    spread = distribution.judge(evidence.subvolumes, entries, filled) or _unlisted(evidence, files)
    if spread is None or (spread.kind == "lost" and _are_disused(evidence, files.values())):
        _add_lookups(evidence, files, verdicts)
        return verdicts
    if spread.remedy == "spread":
        if _all_have_remedies(verdicts):  # Or else a lookup would let self-heal settle the rest.
            everyone = range(evidence.width)
            lookup = verdict(spread.kind, spread.detail, everyone, "spread", directory=True)
            for set_index in spread.bad:
                verdicts[set_index].append(lookup)
        return verdicts
    if spread.remedy:
        return verdicts | _removals(evidence, spread, spread.bad, "it holds no data")
    keeper = _keeper(evidence, spread, files, entries, verdicts, holder)
    if keeper is not None:
        surplus = [set_index for set_index in spread.bad if set_index != keeper]
        proof = "another subvolume has the same file"
        return verdicts | _removals(evidence, spread, surplus, proof, files[keeper])
    settled = None
    if holder is not None:
        settled = _keep_chosen_set(evidence, spread, verdicts, entries, filled, holder)
    return settled or _leave_open(spread, verdicts, files)


def _unlisted(evidence: Evidence, files: Mapping[int, File]) -> Spread | None:
    """Find a directory that no listing shows. Clients list it from the set that its name hashes to."""
    if evidence.path == "/.shard" or not any(file.is_directory for file in files.values()):
        return None
    for set_index, found in enumerate(evidence.sets):
        if found.looks and all(look.hashed for look in found.looks.values()):
            return Spread("directory", UNLISTED, (set_index,), "spread")
    return None


def _all_have_remedies(verdicts: BySet) -> bool:
    return all(each.remedy for each in itertools.chain(*verdicts.values()))


def _add_lookups(evidence: Evidence, files: Mapping[int, File], verdicts: BySet) -> None:
    """Create missing link files. Clients look for a file only in the set that its name hashes to."""
    everyone = range(evidence.width)
    remedies = {each.remedy for each in itertools.chain(*verdicts.values())}
    if "adopt" in remedies:
        for own in verdicts.values():
            if any(each.remedy == "adopt" for each in own):
                own.append(verdict(own[0].kind, own[0].detail, everyone, "spread"))
    elif _all_have_remedies(verdicts) and "import" not in remedies:
        for set_index in _lacking_link(evidence, files):
            detail = OTHER_PROCESSOR if _suits_other_processor(files.values()) else UNLINKED
            verdicts[set_index].append(verdict("link-file", detail, everyone, "spread"))


def _suits_other_processor(files: Iterable[File]) -> bool:
    """Return whether the file or its link file is where another kind of processor looks for it."""
    return any(look.other_processor for file in files for look in file.copies.values())


def _lacking_link(evidence: Evidence, files: Mapping[int, File]) -> list[int]:
    """Return the only set in which clients look for a file, if they find nothing there."""
    sought = [{look.sought for look in found.looks.values()} for found in evidence.sets]
    homes = [set_index for set_index, each in enumerate(sought) if each != {False}]
    is_certain = len(homes) == 1 and sought[homes[0]] == {True}
    has_file = any(not (file.is_pointer or file.is_directory) for file in files.values())
    return homes if is_certain and has_file and homes[0] not in files else []


def _are_disused(evidence: Evidence, files: Iterable[File]) -> bool:
    """Return whether these are only link files that no client uses, and that point to known sets."""
    for file in files:
        targets = {entry.placement for entry in file.entries.values()}
        if not file.is_disused or not targets.issubset(evidence.subvolumes):
            return False
    return True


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
    looks = [look for set_index in spread.bad for look in files[set_index].copies.values()]
    labels: set[object]
    if keeper is not None and holder in (None, keeper):
        # A migration was cut off. The source's mode still has its flags, so leave the modes out.
        labels = {(look.owner.partition(" ")[2], look.visible) for look in looks if look.visible}
        for set_index in spread.bad:
            if not any(look.visible for look in files[set_index].copies.values()):
                return None
        if any(each.remedy != "attributes" for each in verdicts[keeper]):
            return None
    else:
        sound = [set_index for set_index in spread.bad if not verdicts[set_index]]
        keeper = holder if holder in sound else min(sound, default=None)
        if keeper is None:
            return None
        labels = {(look.entry.mode, look.entry.attributes) for look in looks if look.entry}
    if len(labels) != 1:
        return None  # A client has changed the owner or the attributes of one duplicate.
    shape = evidence.sets[0].shape
    for set_index in spread.bad:
        others = evidence.sets[set_index].files
        if set_index != keeper and not all(
            same_data(shape, files[keeper], file) for file in others
        ):
            return None
    return keeper


def _prevailing(found: SetEvidence, file: File, verdicts: Iterable[Verdict]) -> Entry:
    """Return a copy that shows how the file will look after the actions in its set."""
    wrong = set[int]()
    for each in verdicts:
        if each.question in ("data", "attributes"):
            wrong.update(each.bad)
    position = min(
        file.copies, key=lambda position: (position in wrong, position == found.shape.arbiter)
    )
    entry = file.entries[position]
    return entry if file.is_directory else replace(entry, gfid=file.gfid)


def _leave_open(spread: Spread, verdicts: BySet, files: Mapping[int, File]) -> BySet:
    """Ask for a choice among the sets, and withhold the actions that depend on it."""
    left = {}
    for set_index, own in verdicts.items():
        left[set_index] = [each if each.remedy in INDEPENDENT else withheld(each) for each in own]
    for set_index in spread.bad:
        problem = verdict(spread.kind, spread.detail, files[set_index].named, question="sets")
        left[set_index].insert(0, problem)
    return left


def _keep_chosen_set(
    evidence: Evidence,
    spread: Spread,
    verdicts: BySet,
    entries: Mapping[int, Entry],
    filled: Iterable[int],
    holder: int,
) -> BySet | None:
    """Keep what the chosen set has, or return None if that settles nothing."""
    own = entries.get(holder)
    real = [set_index for set_index, entry in entries.items() if not entry.is_link_file]
    keeps = own is not None and (holder in real or holder in filled)
    has_directory = any(entry.is_directory for entry in entries.values())
    if real and not keeps:
        return None  # That a set lacks a file is normal, and no reason to remove it from another.
    if has_directory != bool(own and own.is_directory):
        return None  # A directory is never given up for a file.
    losers = []
    for set_index, entry in entries.items():
        is_kept = keeps and set_index == holder
        if not is_kept and not entry.is_directory:
            losers.append(set_index)
    changed = {**verdicts, **_removals(evidence, spread, losers, CHOSEN)}
    if keeps and holder not in real:
        bricks = range(evidence.width)
        promote = verdict(spread.kind, spread.detail, bricks, "promote", proof=CHOSEN)
        changed[holder] = [*changed[holder], promote]
    return changed if _all_have_remedies(changed) else None


def _removals(
    evidence: Evidence, spread: Spread, sets: Iterable[int], proof: str, kept: File | None = None
) -> BySet:
    """Remove the name from these sets. A lookup then creates the link file that clients need."""
    removals: BySet = {}
    loss: Loss = "remnant" if spread.kind == "lost" else ""
    for set_index in sets:
        found = evidence.sets[set_index]
        own = removals.setdefault(set_index, [])
        for file in found.files:
            about: dict[str, Any] = {"proof": proof, "question": "sets", "gfid": file.gfid}
            removal = verdict(spread.kind, spread.detail, file.named, "remove", **about)
            own += losses.admit(
                found, kept, replace(removal, directory=file.is_directory, loss=loss)
            )
        if spread.kind != "lost" and all(each.remedy for each in own):
            own.append(verdict(spread.kind, spread.detail, range(evidence.width), "spread"))
    return removals
