"""Judges the copies of one path within a set, by putting the questions to the rules in order.

A difference that self-heal does not know about is damage, provided that no client was changing the
file while the bricks were read.
"""

from collections.abc import Collection, Iterable, Iterator
from typing import get_args

import msgspec
from msgspec.structs import replace

from gd2raft.core.copies.entries import DATA, METADATA
from gd2raft.features.check.rules import attributes, data, marks, names
from gd2raft.features.check.rules.evidence import File, SetEvidence
from gd2raft.features.check.rules.gate import losses
from gd2raft.features.check.rules.names import Around, Naming
from gd2raft.features.check.rules.verdicts import (
    CHOSEN,
    UNVERIFIED,
    Choice,
    Question,
    Remedy,
    Verdict,
    verdict,
    withheld,
)

INDEPENDENT = ("link", "relink", "label", "merge", "unprotect")
"""These are right whichever copy is the good one."""
UNLISTED = "it is marked for self-heal, but is not on self-heal's list"
UNLISTABLE = "clients cannot list it, because too few bricks agree on its version"


class Outcome(msgspec.Struct, frozen=True, kw_only=True):
    """`file` keeps the name if that is `decided`. `healing` means that self-heal has work to do."""

    verdicts: tuple[Verdict, ...] = ()
    file: File | None = None
    decided: bool = True
    healing: bool = False


def judge(found: SetEvidence, around: Around, choice: Choice = Choice()) -> Outcome:
    """Judge a path. A choice settles only the questions that the evidence leaves open."""
    if not found.files:
        return Outcome()
    settled = set[Question](get_args(Question) if choice.overrides else ())
    while True:
        outcome = _judge(found, around, choice.bricks, settled)
        unsettled = {v.question for v in outcome.verdicts if not v.remedy} - settled - {""}
        if not choice.bricks or not unsettled:
            return _all_or_nothing(outcome)
        # The other questions are about the file that keeps the name, so that one is settled first.
        settled |= {"names"} if "names" in unsettled else unsettled


def _judge(
    found: SetEvidence, around: Around, bricks: frozenset[int], settled: Collection[Question]
) -> Outcome:
    def chosen(question: Question) -> frozenset[int]:
        return bricks if question in settled else frozenset()

    if _names_differ(found) and marks.self_heal_settles(found.shape, found.looks):
        return _left_to_self_heal(found, None)
    naming = names.decide_by_proof(found, around)
    if chosen("names"):
        naming = names.decide_by_choice(found, around, min(bricks))
    if not naming.proof:
        return Outcome(verdicts=(names.problem(found),), decided=False)
    file = naming.file
    proposed = list(names.actions(found, naming, around))
    if file is not None and not names.needs_import(found.shape, file):
        if not proposed and _self_heal_continues(found, file):
            return _left_to_self_heal(found, file)
        proposed = _judge_copies(found, naming, proposed, chosen("data"), chosen("attributes"))
        if _self_heal_guesses(found, file, proposed):
            return _left_to_self_heal(found, file)
    gfid = file.gfid if file else ""
    directory = bool(file and file.is_directory)
    admitted = list[Verdict]()
    for each in proposed:
        if each.remedy != "remove":  # A removal is about another file than the one that stays.
            each = replace(each, gfid=each.gfid or gfid, directory=directory)
        admitted += _admitted(found, file, each)
    decided = all(each.remedy or each.question != "names" for each in admitted)
    return Outcome(verdicts=tuple(admitted), file=file, decided=decided)


def _admitted(found: SetEvidence, file: File | None, proposed: Verdict) -> Iterator[Verdict]:
    for each in losses.admit(found, file, proposed):
        refused = proposed.remedy == "remove" and not each.remedy
        yield replace(each, bad=names.problem(found).bad) if refused else each


def _names_differ(found: SetEvidence) -> bool:
    identities = {look.entry and look.entry.identity for look in found.looks.values()}
    return len(identities) > 1 or found.files[0].is_foreign


def _judge_copies(
    found: SetEvidence,
    naming: Naming,
    proposed: list[Verdict],
    for_data: frozenset[int],
    for_attributes: frozenset[int],
) -> list[Verdict]:
    """Add the verdicts about the copies of the file that keeps the name."""
    shape = found.shape
    file = naming.file
    assert file is not None
    attribute_ruling = attributes.rule(found, file, for_attributes)
    data_ruling = data.Ruling(frozenset(file.copies))
    more = list[Verdict]()
    has_data = file.is_regular or any(entry.size for entry in file.entries.values())
    if has_data and not file.is_directory:
        data_ruling = data.rule(found, file, for_data)
        more += data.actions(found, file, data_ruling)
    more += attributes.actions(shape, file, attribute_ruling)
    outdated = marks.outdated(shape, file)
    # Self-heal must not follow the existing marks while the data is in dispute or gets new marks.
    marks_stand = not any(each.remedy in ("", "data", "align") for each in more)
    if outdated and marks_stand and not marks.is_listed(file):
        more.append(verdict("unhealed", UNLISTED, outdated & found.looks.keys(), "index"))
    versions = {position: look.directory_version for position, look in file.copies.items()}
    if marks.is_unlistable(shape, versions) and not marks.is_listed(file):
        more.append(verdict("unhealed", UNLISTABLE, versions, "index"))
    more = [each for each in more if each.bad]
    return [*_name_sources(found, file, proposed, data_ruling), *more]


def _name_sources(
    found: SetEvidence, file: File, proposed: Iterable[Verdict], ruling: data.Ruling
) -> Iterator[Verdict]:
    """Name the copies that new ones are made from."""
    shape = found.shape
    good = (ruling.good - data.stale(shape, file) - data.marked_bad(file)) or ruling.good
    doubt = ruling.doubt if good else ""
    if file.is_directory and not file.is_foreign and len(file.copies) == shape.fragments > 1:
        # With more redundancy, each file in it needs a choice of its own.
        doubt = UNVERIFIED if len(shape.clients) == shape.fragments + 1 else ""
    for each in proposed:
        if each.remedy != "create":
            yield each
        elif not good:
            yield replace(each, remedy="", question="data")
        else:
            chosen = each.chosen or (bool(doubt) and ruling.proof == CHOSEN)
            yield replace(each, good=tuple(sorted(good)), doubt=doubt, chosen=chosen)


def _self_heal_continues(found: SetEvidence, file: File) -> bool:
    shape = found.shape
    split = marks.is_split(shape, file, DATA) or marks.is_split(shape, file, METADATA)
    if split and (found.is_whole or not shape.is_dispersed):
        return False
    faulty = data.marked_bad(file) or file.vote.unreadable
    return bool(marks.outdated(shape, file)) and marks.is_listed(file) and not faulty


def _self_heal_guesses(found: SetEvidence, file: File, proposed: Collection[Verdict]) -> bool:
    """Return whether self-heal settles a change in the middle of which a client left.

    A majority is better evidence than its guess. For a dispersed file it only clears the mark.
    """
    if not (proposed and marks.is_dirty(file) and marks.is_listed(file)):
        return False
    if any(v.kind not in ("size", "contents", "metadata") for v in proposed):
        return False
    if found.shape.is_dispersed:
        return file.is_directory
    for action in proposed:
        if not all(each.remedy for each in losses.admit(found, file, action)):
            return True  # No copy is proven, so self-heal's guess is as good as any.
    return False


def _left_to_self_heal(found: SetEvidence, file: File | None) -> Outcome:
    if bad := [position for position, look in found.looks.items() if look.immutable]:
        detail = "self-heal cannot change it, because of an immutable or append-only flag"
        unprotect = verdict("immutable", detail, bad, "unprotect")
        return Outcome(verdicts=(unprotect,), file=file, decided=file is not None)
    return Outcome(file=file, decided=file is not None, healing=True)


def _all_or_nothing(outcome: Outcome) -> Outcome:
    """Withhold the actions while a question is open, because a new copy would give a false majority."""
    verdicts = outcome.verdicts
    if not all(v.remedy for v in verdicts):
        verdicts = tuple(v if v.remedy in INDEPENDENT else withheld(v) for v in verdicts)
    # The first verdict of a kind describes the problem, so an open one stays in front.
    order = get_args(Remedy).index
    return replace(outcome, verdicts=tuple(sorted(verdicts, key=lambda v: order(v.remedy))))
