"""What an examination has found at one place, and how that is explained to the administrator."""

from __future__ import annotations

import shlex
from collections.abc import Iterable, Iterator

import msgspec

from gd2raft.core.copies.contents import SHORTER, ZEROS
from gd2raft.core.copies.entries import Look
from gd2raft.core.copies.sources import UNVERIFIED
from gd2raft.core.copies.verdicts import Verdict
from gd2raft.core.volumes.check_results import CheckProblem, FileCopy
from gd2raft.features.check.bricks import Bricks, BrickSet
from gd2raft.features.check.file_exam import FileExam

PLANS = {
    "link": "Restore the link to the file.",
    "rebuild": "Move the bad copy aside and let self-heal copy the file from {good}, because {proof}.",
    "missing": "Let self-heal copy it from {good}, because {proof}.",
    "data": "Back up the differing ranges and let self-heal copy them from {good}, because {proof}.",
    "metadata": "Record the attributes and let self-heal copy them from {good}, because {proof}.",
    "index": "Put it on self-heal's list, which then follows the existing marks.",
    "unprotect": "Clear the flag, as `chattr -ia` does, so that self-heal can finish.",
    "remove": "Move it aside, because no client can reach it.",
    "foreign": "Move it aside, because it is not part of the volume. To add it to the volume, "
    "copy it in through a mount.",
    "directory": "Let the distribute layer create the directory and assign its hash ranges.",
    "layout": "Let the distribute layer assign the hash ranges again.",
    "link-file": "Let the distribute layer correct the link file, which holds no data.",
}
CHOOSE = (
    "No copy is provably good. Choose one with `gd2 volume repair {volume} {path} --source BRICK`."
)
ACCEPT = (
    "Restore it from a backup, or accept the remaining fragments with "
    "`gd2 volume repair {volume} {path} --source {brick}`."
)
RESTORE = "The bricks do not hold enough to tell which data is right. Restore it from a backup."
ADOPT = "Run `stat` on it through a mount to add it to the volume, or delete it from the brick."
OFFLINE = "Bring all bricks of its set online, and check again."
CHOOSABLE = ("missing", "gfid", "size", "contents", "metadata", "split-brain")


class Case(msgspec.Struct, kw_only=True):
    """The verdicts about a path or a gfid.

    With `subvol`, the verdicts' numbers are positions in that set, and otherwise they are numbers of
    sets. `stamp` stays the same for as long as the same files have the same damage.
    """

    place: str
    verdicts: list[Verdict]
    stamp: str
    subvol: BrickSet | None = None
    exam: FileExam | None = None
    looks: dict[int, dict[int, Look]] = {}
    healing: bool = False

    @property
    def is_actionable(self) -> bool:
        whole = self.subvol is None or self.subvol.is_whole
        return whole and any(verdict.remedy for verdict in self.verdicts)


class Finding(msgspec.Struct, frozen=True):
    """A line of a run's list. `place` is the path on the bricks, or <gfid:GFID>.

    `damaged` has the ids of the bricks that may lack the file or its right data.
    """

    place: str
    problem: CheckProblem
    stamp: str = ""
    damaged: tuple[str, ...] = ()


def findings(bricks: Bricks, case: Case, path: str, prefix: str = "") -> Iterator[Finding]:
    """Describe a case. `path` is the user's file, and `prefix` says which of its shards is meant."""
    for verdict in case.verdicts:
        repairable = case.is_actionable and bool(verdict.remedy)
        problem = CheckProblem(
            kind="bitrot" if verdict.kind == "bad-file" else verdict.kind,
            path=path,
            bricks=_names(bricks, case, verdict.bad),
            repairable=repairable,
            detail=prefix + verdict.detail,
            plan=_plan(bricks, case, verdict)
            if repairable
            else _advice(bricks, case, verdict, path),
            copies=() if repairable else tuple(_copies(bricks, case)),
        )
        yield Finding(case.place, problem, case.stamp, _damaged(case, verdict))


def _damaged(case: Case, verdict: Verdict) -> tuple[str, ...]:
    if case.subvol is None or verdict.kind in ("metadata", "orphan", "gfid-link", "immutable"):
        return ()
    is_foreign = verdict.kind == "foreign"
    return tuple(
        b.id for at, b in enumerate(case.subvol.bricks) if (at in verdict.bad) != is_foreign
    )


def _names(bricks: Bricks, case: Case, numbers: Iterable[int]) -> tuple[str, ...]:
    if case.subvol is not None:
        return tuple(bricks.name(case.subvol.bricks[at]) for at in numbers)
    return tuple(bricks.name(brick) for number in numbers for brick in bricks.sets[number].bricks)


def _plan(bricks: Bricks, case: Case, verdict: Verdict) -> str:
    text = PLANS.get(verdict.kind) or PLANS[verdict.remedy]
    text = text.format(good=" and ".join(_names(bricks, case, verdict.good)), proof=verdict.proof)
    return " ".join(filter(None, (text, verdict.doubt, _sizes(bricks, case))))


def _sizes(bricks: Bricks, case: Case) -> str:
    """List the sizes of the copies if they differ."""
    if case.subvol is None or case.exam is None:
        return ""
    sizes = {
        bricks.name(case.subvol.bricks[at]): look.entry.size
        for at, look in case.exam.looks.items()
        if look.entry and at != case.subvol.shape.arbiter
    }
    listed = ", ".join(f"{size} on {name}" for name, size in sizes.items())
    return f"The sizes in bytes are {listed}." if len(set(sizes.values())) > 1 else ""


def _advice(bricks: Bricks, case: Case, verdict: Verdict, path: str) -> str:
    if case.subvol is not None and not case.subvol.is_whole:
        return OFFLINE
    if verdict.kind == "foreign":
        return ADOPT
    doubt = next((v.doubt for v in case.verdicts if v.doubt in (SHORTER, ZEROS, UNVERIFIED)), "")
    choosable = bricks.volume.kind == "replicate" and (verdict.kind in CHOOSABLE or bool(doubt))
    entries = [look.entry for looks in case.looks.values() for look in looks.values() if look.entry]
    text, brick = RESTORE, "BRICK"
    if choosable or (verdict.kind == "duplicate" and not any(e.is_directory for e in entries)):
        text = CHOOSE
    elif doubt == ZEROS:
        text = ACCEPT
    elif doubt == UNVERIFIED and all(v.good or v.remedy for v in case.verdicts):
        text, brick = ACCEPT, shlex.quote(_names(bricks, case, verdict.good)[0])
    text = text.format(volume=bricks.volume.name, path=_quoted(path), brick=brick)
    return f"{doubt} {text}".lstrip()


def _quoted(path: str) -> str:
    r"""Quote a path for a shell, so that it survives the removal of control characters.

    >>> print(_quoted("/a b"), _quoted("/it's\n"))
    '/a b' $'/it\x27s\x0a'
    """
    if path.isprintable():
        return shlex.quote(path)
    plain = (0x20 <= byte < 0x7F and byte not in b"'\\" for byte in path.encode())
    pairs = zip(path.encode(), plain, strict=True)
    return "$'" + "".join(chr(byte) if ok else f"\\x{byte:02x}" for byte, ok in pairs) + "'"


def _copies(bricks: Bricks, case: Case) -> Iterator[FileCopy]:
    sums = case.exam.sums if case.exam else {}
    for number, looks in case.looks.items():
        subvol = bricks.sets[number]
        for at, look in looks.items():
            name = bricks.name(subvol.bricks[at])
            if look.entry is None:
                if case.subvol is not None:
                    yield FileCopy(brick=name, exists=False)
                continue
            notes = (
                "arbiter, without data" * (at == subvol.shape.arbiter),
                "directory" * look.entry.is_directory,
                look.owner,
                f"gfid {look.entry.gfid or 'missing'}",
            )
            yield FileCopy(
                brick=name,
                size=look.entry.size,
                modified=look.modified,
                digest=sums[at].digest if at in sums else "",
                note=", ".join(filter(None, notes)),
            )
