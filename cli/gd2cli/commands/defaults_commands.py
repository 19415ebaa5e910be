"""gd2 volume mount-line and gd2 volume upgrade."""

import sys
from typing import Any

from gd2cli.problems import clean
from gd2cli.spec import Spec
from gd2cli.words import Grammar, Parsed
lazy from gd2cli.dry_run import preview_text
lazy from gd2cli.session import Session

Missing = dict[str, list[dict[str, Any]]]
"""The protections that each volume lacks."""


def mount_line(session: Session, words: Parsed) -> None:
    query = {"directory": words.name(1)} if words.name(1) else {}
    session.show(session.get("volumes", words.name(0), "mount-line", query=query), _lines_text)


def _lines_text(lines: dict[str, Any]) -> str:
    headings = {
        "command": "Mount the volume now:",
        "fstab": "In /etc/fstab on a client:",
        "peer-fstab": "In /etc/fstab on a peer:",
    }
    return "\n".join(f"# {text}\n{clean(lines[key])}" for key, text in headings.items())


def upgrade(session: Session, words: Parsed) -> None:
    names = [words.name(0)]
    if names == ["all"]:
        names = [volume["name"] for volume in session.get("volumes").data]
    found = {name: session.get("volumes", name, "upgrade").data for name in names}
    missing: Missing = {name: lacked for name, lacked in found.items() if lacked}
    if missing:
        print(_changes_text(missing), file=sys.stderr)
        session.confirm("An upgrade cannot be undone.")
    if missing and session.settings.dry_run and words.name(0) == "all":
        _preview_each(session, missing)
        return
    for name in missing:
        session.write("POST", "volumes", name, "upgrade")
        if session.settings.output == "table":
            print(f"volume upgrade: {name}: success", flush=True)
    session.show_data(missing, _next_step_text)


def _preview_each(session: Session, missing: Missing) -> None:
    """Check every volume. An ordinary dry run would end with the first one's request."""
    previews = {v: session.client.preview("POST", "volumes", v, "upgrade").data for v in missing}
    session.show_data(previews, _previews_text)


def _previews_text(previews: dict[str, Any]) -> str:
    return "\n".join(
        preview_text(f"volume upgrade {clean(name)}", preview) for name, preview in previews.items()
    )


def _changes_text(missing: Missing) -> str:
    """Describe each protection once, with the volumes that get it."""
    rows = {each["name"]: each for lacked in missing.values() for each in lacked}
    lines = []
    for name, row in rows.items():
        own = {v: each for v, lacked in missing.items() for each in lacked if each["name"] == name}
        lines += [f"{name} ({', '.join(own)})", f"  {row['prevents']}", f"  Cost: {row['cost']}"]
        for volume, each in own.items():
            kept = each["kept"].items()
            lines += [f"  {volume} keeps its option {key} {value}." for key, value in kept]
    lines.append("Running mounts get a new graph, which unmounts what is mounted inside them.")
    return "\n".join(map(clean, lines))


def _next_step_text(missing: Missing) -> str:
    if not missing:
        return "volume upgrade: there is nothing to upgrade"
    name = next(iter(missing)) if len(missing) == 1 else "VOLUME"
    return f"Mount again on every client, with the options from: gd2 volume mount-line {name}"


COMMANDS = {
    "mount-line": Spec(
        Grammar("VOLUME [DIRECTORY]", names=("VOLUME",), optional=("DIRECTORY",)),
        "Print the command and the lines for /etc/fstab that mount a volume.\n\n"
        "They have the mount options that the volume's type and option group need. DIRECTORY is "
        "the mount point, and its default is /mnt/VOLUME.",
        mount_line,
        examples=("gd2 volume mount-line data /srv/data",),
    ),
    "upgrade": Spec(
        Grammar("VOLUME|all", names=("VOLUME",)),
        "Give a volume of an earlier release or of glusterd the safe defaults of a new volume.\n\n"
        "The command first shows what changes and what that costs. With --dry-run, it does nothing "
        "else. Options that you have set stay as they are. With all, it stops at the first volume "
        "that is refused.",
        upgrade,
        examples=("gd2 volume upgrade data --dry-run", "gd2 volume upgrade all"),
    ),
}
