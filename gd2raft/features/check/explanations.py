"""Explains the actions of a repair, and what an administrator can do about an open problem."""

import shlex
from collections.abc import Collection, Sequence

from gd2raft.core.copies.entries import readable, shard_of
from gd2raft.features.check.rules.gate import losses
from gd2raft.features.check.rules.gate.clearance import OFFLINE
from gd2raft.features.check.rules.sites import Site
from gd2raft.features.check.rules.suggestions import Suggestion
from gd2raft.features.check.rules.verdicts import Verdict

ACTIONS = {
    "unprotect": "Clear the flag on {bad}, as `chattr -ia` does, so that self-heal can finish.",
    "move": "Rename the directory {old} to {new} on {bad}, with everything in it.",
    "remove": "Move the entry on {bad} aside, because {proof}.",
    "merge": "Give the directory on {bad} the gfid {gfid}, and keep the files of all bricks.",
    "adopt": "Add it to the volume as it is on {bad}.",
    "label": "Restore its gfid on {bad}.",
    "link": "Restore its link in .glusterfs on {bad}.",
    "relink": "Link its name on {bad} to the file that clients use, and move the other aside.",
    "name": "Restore its name on {bad}, which still has the file.",
    "import": "Copy it from {bad} into the volume through a mount, and move the original aside.",
    "promote": "Turn the link file into the file itself, with the mode 0600, because {proof}.",
    "align": "Give the fragments on {bad} the version of that on {good}, because {proof}.",
    "attributes": "Record the attributes on {bad} and copy them from {good}, because {proof}.",
    "data": "Back up the differing ranges on {bad} and let self-heal copy them from {good}, "
    "because {proof}.",
    "unmark": "Clear the mark of bitrot detection on {bad}.",
    "rebuild": "Move the copy on {bad} aside and let self-heal copy the file from {good}, "
    "because {proof}.",
    "create": "Copy it from {good} to {bad}, because {proof}.",
    "index": "Put it on self-heal's list, which then follows the existing marks.",
    "spread": "Let the distribute layer create the directories, hash ranges or link files for it.",
    "recount": "Count the directory's contents again on {bad}.",
}
OVERWRITTEN = (
    "all copies now hold the data that a check had outvoted, so self-heal has spread the damaged "
    "copy unless a client wrote the same data"
)
RESTORE_KEPT = (
    "The check has kept the data of the majority. Run `gd2 volume kept {volume} restore {path}`, "
    "and replace the file with the restored one if that is the right one."
)
RESTORE_BACKUP = "Compare the file with a backup, and restore it if it is wrong."
REPORTED_ONCE = "The next check will not report this again."
CHANGES = {
    "remove": "moved aside",
    "move": "renamed",
    "name": "name restored",
    "create": "copy created",
    "data": "data replaced",
    "rebuild": "copy replaced",
    "attributes": "attributes replaced",
    "index": "listed for self-heal",
    "spread": "link file or hash range created",
    "recount": "quota recounted",
    "link": "link in .glusterfs restored",
    "relink": "link in .glusterfs restored",
    "label": "gfid restored",
}
REMNANT = "Move it aside on {bad}, because no client can reach it."
LOSSES = {
    "name": "This name leaves the volume, but the file has another one.",
    "version": "What is replaced exists nowhere else, and leaves the volume.",
    "file": "It exists nowhere else, and leaves the volume.",
}
COMMAND = "`gd2 volume repair {volume} {path} --source {source}`"
CHOOSE = f"No copy is provably good. Choose one with {COMMAND}."
KEEP_OR_NOT = (
    f"Choose with {COMMAND}. A brick that lacks it gives it up, and one that has it keeps it."
)
FOLLOW = f"Take that brick's copy with {COMMAND}."
FOLLOW_LACKING = f"Remove the name with {COMMAND}, or keep it by choosing a brick that has it."
KEEP = f"Keep it with {COMMAND}."
GIVE_UP = f"Restore it from a backup, or give it up with {COMMAND}."
ACCEPT = f"Restore it from a backup, or accept the remaining data with {COMMAND}."
UNDO = (
    f"Bring the replaced file back with {COMMAND}. If the restored data is right, copy it out of "
    "the brick first, and write it through a mount afterwards."
)
SET_MODE = (
    "A rebalance can cause this. Set the right mode with `chmod` through a mount, and check again. "
    "Clients that have read the file meanwhile must mount again."
)
SET_SHARD_MODE = (
    "A rebalance can cause this. Look up the file's mode in a mount. Set that mode with `chmod` on "
    "{place} in each of these bricks, and check again. Clients that have read the file meanwhile "
    "must mount again."
)
CHOOSE_FRAGMENTS = (
    "The fragments contradict each other. Restore it from a backup, or name as many good ones as "
    f"a read needs with {COMMAND}."
)
MAKE_ROOM = (
    "Make room there, for example with `gd2 volume kept {volume} purge --all`, and check again."
)
RESTORE = "The bricks do not hold enough to tell which data is right. Restore it from a backup."


def public_kind(kind: str) -> str:
    return {"bad-file": "bitrot", "usage": "quota", "mode": "metadata"}.get(kind, kind)


def describe_action(action: Verdict, names: Sequence[str]) -> str:
    """Say what an action does and why. `names` are those of the volume's bricks."""
    old, _, new = readable(action.target).partition("\0")
    text = REMNANT if action.loss == "remnant" else ACTIONS[action.remedy]
    if action.remedy == "create" and action.directory:
        text = text.replace("Copy it", "Copy the directory and what is in it")
    elif action.remedy == "remove" and action.chosen:
        text = text.replace("{proof}", "you chose another brick")
    elif action.remedy == "name" and action.target:
        text = "Give it the name {old} on {bad}."
    text = text.format(
        bad=" and ".join(names[brick] for brick in action.bad),
        good=" and ".join(names[brick] for brick in action.good),
        proof=action.proof,
        gfid=action.gfid,
        old=old,
        new=new,
    )
    return " ".join(filter(None, (text, action.doubt, LOSSES.get(action.loss, ""))))


def describe_change(place: str, action: Verdict, bricks: Sequence[str]) -> str:
    """Say in a few words what an action has done on these bricks."""
    return f"{quoted(place)} ({CHANGES.get(action.remedy, 'repaired')} on {', '.join(bricks)})"


def advice(
    volume: str,
    site: Site,
    verdicts: Collection[Verdict],
    names: Sequence[str],
    likely: Suggestion | None,
) -> str:
    doubts = dict.fromkeys(v.doubt for v in verdicts if v.doubt and not v.remedy)
    if OFFLINE in doubts:
        return OFFLINE
    if any(verdict.kind == "mode" for verdict in verdicts):
        return SET_SHARD_MODE.format(place=site.place) if shard_of(site.place) else SET_MODE
    source = "BRICK"
    effects = {tuple((a.remedy, a.bad) for a in option.actions) for option in site.options}
    removals = [o for o in site.options if all(a.remedy == "remove" for a in o.actions)]
    if losses.NO_ROOM in doubts:
        text = MAKE_ROOM
    elif not site.options:
        text = RESTORE
    elif likely:
        doubts[likely.reason.format(brick=names[likely.brick])] = None
        text = FOLLOW_LACKING if likely.removes else FOLLOW
        source = shlex.quote(names[likely.brick])
    elif all(len(option.choice.bricks) > 1 for option in site.options):
        text = CHOOSE_FRAGMENTS
        source = ",".join(["BRICK"] * len(site.options[0].choice.bricks))
    elif len(effects) > 1:
        text = KEEP_OR_NOT if removals and any(o.is_additive for o in site.options) else CHOOSE
    else:
        text = (
            GIVE_UP if removals else KEEP if site.options[0].is_additive and not doubts else ACCEPT
        )
        text = UNDO if losses.RESTORED in doubts else text
        changed = {brick for action in site.options[0].actions for brick in action.bad}
        fitting = min((min(o.choice.bricks) for o in site.options), key=lambda b: b in changed)
        source = shlex.quote(names[fitting])
    return " ".join([*doubts, text.format(volume=volume, path=quoted(site.path), source=source)])


def advise_on_overwritten(volume: str, path: str, is_kept: bool) -> str:
    remedy = RESTORE_KEPT if is_kept else RESTORE_BACKUP
    return f"{remedy.format(volume=volume, path=quoted(path))} {REPORTED_ONCE}"


def quoted(path: str) -> str:
    r"""Quote a path for a shell, so that it survives the removal of control characters.

    >>> print(quoted("/a b"), quoted("/it's\n"))
    '/a b' $'/it\x27s\x0a'
    """
    if path.isprintable():
        return shlex.quote(path)
    plain = (0x20 <= byte < 0x7F and byte not in b"'\\" for byte in path.encode())
    pairs = zip(path.encode(), plain, strict=True)
    return "$'" + "".join(chr(byte) if ok else f"\\x{byte:02x}" for byte, ok in pairs) + "'"
