"""gd2 cluster export, verify, restore and recover: back up the pool's state and recover it.

`recover` is for the permanent loss of a majority of the voters. All commands except export work on
the files of a stopped daemon, so they run the gd2raft program on this machine.
"""

import contextlib
import os
import shutil
import sys
from typing import NoReturn

from gd2cli.commands import online_recovery
from gd2cli.problems import Problem
from gd2cli.session import make_output_private
from gd2cli.spec import Spec
from gd2cli.words import Grammar, Parsed, Word, WordError, check_word
lazy from gd2cli.session import Session

CONFIG, AS = (
    Word(
        "config", "text", help="The daemon's configuration file, if it is not in the default place."
    ),
    Word("as", "text", help="The peer of the pool that this machine is."),
)
DAEMON = "gd2raft"
ARGUMENTS = {"show": "", "begin": "", "keep": "PEER", "follow": "FILE"}
"""The forms of `gd2 cluster recover`, each with the argument that it needs."""


def export(session: Session, words: Parsed) -> None:
    path = words.name(0)
    if path == "-" and sys.stdout.isatty():
        raise Problem(
            "the export is binary and contains secrets, so it is not written to a terminal",
            hint="name a file instead of -, or pipe the output to another program",
        )
    if path != "-" and os.path.lexists(path):
        raise there_already(path)
    data, warnings = session.client.raw(
        "cluster",
        "export",
        query={"consistency": "local" if words.flag("local") else "linearizable"},
    )
    session.warn(warnings)
    if path == "-":
        make_output_private()
        sys.stdout.buffer.write(data)
        return
    save_new(path, data)
    session.show_data(
        {"file": path, "bytes": len(data)},
        lambda done: (
            f"cluster export: wrote {done['bytes']} bytes to {path}; check it with: gd2 cluster "
            f"verify {path}"
        ),
    )


def save_new(path: str, data: bytes) -> None:
    """Create a private file with this content, or raise Problem and leave no file."""
    try:
        write_new(path, data)
    except FileExistsError:
        raise there_already(path) from None
    except OSError as error:
        raise Problem(
            f"cannot write {path}: {error.strerror}",
            hint="free some space or choose another location, then try again; no partial file "
            "was left",
        ) from error


def there_already(path: str) -> Problem:
    return Problem(f"{path} already exists and was not overwritten", hint="choose another name")


def write_new(path: str, data: bytes) -> None:
    """Create a file atomically, so that it appears only once it is complete and on disk.

    Raises OSError or FileExistsError, and leaves no file behind in that case.
    """
    directory = os.path.dirname(path) or "."
    draft = os.path.join(directory, f".gd2-export.{os.getpid()}.new")
    try:
        descriptor = os.open(draft, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600)
        with os.fdopen(descriptor, "wb") as file:
            file.write(data)
            file.flush()
            os.fsync(file.fileno())
        give_name(draft, path)
    finally:
        with contextlib.suppress(FileNotFoundError):
            os.unlink(draft)
    try:
        sync_directory(directory)
    except OSError:
        os.unlink(path)
        raise


def sync_directory(directory: str) -> None:
    descriptor = os.open(directory, os.O_RDONLY | os.O_DIRECTORY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


def give_name(draft: str, path: str) -> None:
    """Rename a file without overwriting another. Raises OSError or FileExistsError."""
    try:
        os.link(draft, path)
    except FileExistsError:
        raise
    except OSError:  # The file system has no hard links (vfat, some network file systems).
        if os.path.lexists(path):
            raise FileExistsError(path) from None
        os.rename(draft, path)


def verify(session: Session, words: Parsed) -> None:
    become_daemon(session, words, ["offline", "verify", words.name(0)])


def restore(session: Session, words: Parsed) -> None:
    revoke = ["--revoke"] if words.flag("revoke") else []
    become_daemon(session, words, ["offline", "restore", words.name(0), *revoke])


def recover(session: Session, words: Parsed) -> None:
    work, argument = words.name(0), words.name(1)
    check_word(work, tuple(ARGUMENTS), "possible here: show, begin, keep PEER, follow FILE")
    online = words.flag("online")
    if bool(ARGUMENTS[work]) != bool(argument):
        needed = ARGUMENTS[work]
        raise WordError(
            f"`cluster recover {work}` needs a {needed} after it"
            if needed
            else f"`cluster recover {work}` takes no further argument"
        )
    if work == "keep":
        online_recovery.keep(session, argument)
        return
    if work != "follow" and (online or not words.text("config")):
        with online_recovery.first_peer(session) as first:
            try:
                answer = online_recovery.assessment(first)
            except Problem as problem:
                if online or not online_recovery.needs_files(problem):
                    raise
            else:
                (online_recovery.show if work == "show" else online_recovery.begin)(first, answer)
                return
    become_daemon(session, words, ["offline", work, *([argument] if argument else [])])


def become_daemon(session: Session, words: Parsed, work: list[str]) -> NoReturn:
    """Replace this process with the gd2raft program on this machine, which does the work."""
    beside = os.path.join(os.path.dirname(os.path.abspath(sys.argv[0])), DAEMON)
    program = beside if os.access(beside, os.X_OK) else shutil.which(DAEMON)
    if program is None:
        raise Problem(
            f"{DAEMON} is not installed on this machine", hint="run this on the peer itself"
        )
    line = [DAEMON, *work]
    line += [f"--as={words.text('as')}"] if words.text("as") else []
    line += [f"--config={words.text('config')}"] if words.text("config") else []
    line += ["--json"] if session.settings.output == "json" else []
    line += ["--yes"] if session.settings.script else []
    sys.stdout.flush()
    os.execv(program, line)


COMMANDS = {
    "export": Spec(
        Grammar(
            "FILE [local]",
            names=("FILE",),
            words=(
                Word(
                    "local",
                    help="Export the contacted peer's own copy, which works without a quorum.",
                ),
            ),
        ),
        "Write the pool's complete configuration, as of a single point in time, to a new file.\n\n"
        "The file contains the passwords of the volumes, so keep it secret. With local, the "
        "contacted peer exports its own copy, which also works without a quorum. If FILE is -, "
        "the export is written to standard output.",
        export,
        examples=("gd2 cluster export pool.backup",),
    ),
    "verify": Spec(
        Grammar("FILE", names=("FILE",), words=(CONFIG,)),
        "Check an exported file and show its contents. No running daemon is needed.",
        verify,
        local=True,
        examples=("gd2 cluster verify pool.backup",),
    ),
    "restore": Spec(
        Grammar(
            "FILE as PEER [revoke] [config FILE]",
            names=("FILE",),
            words=(
                AS,
                Word("revoke", help="Do not restore users and client certificates."),
                CONFIG,
            ),
        ),
        "Create a single-peer pool from an exported file.\n\n"
        "This machine becomes PEER (an id, name or address) of the exported pool. Its daemon "
        "must be stopped, and its state directory must be empty.\n\n"
        "With revoke, the export's users and client certificates are not restored. Use config to "
        "name the daemon's configuration file.",
        restore,
        local=True,
        examples=("gd2 cluster restore pool.backup as node1",),
    ),
    "recover": Spec(
        Grammar(
            "show | begin | keep PEER | follow FILE [as PEER] [online] [config FILE]",
            names=("show|begin|keep|follow",),
            optional=("PEER|FILE",),
            words=(
                AS,
                Word("online", help="Fail if no daemon answers, instead of working on its files."),
                CONFIG,
            ),
        ),
        "Regain control of a pool that has lost its quorum, or whose history has diverged.\n\n"
        "Use begin on a surviving peer to make it the only voter. It reports whether an "
        "acknowledged change could be missing, and the other peers rejoin when they return. Use "
        "show to see the same report without changing anything. Both work on the files of this "
        "machine's daemon if no daemon answers, unless you add online. Use config to name that "
        "daemon's configuration file.\n\n"
        "Use keep when `gd2 health` reports HISTORY_DIVERGED. The pool continues with the history "
        "of PEER, and the command lists the changes that the other side gives up.\n\n"
        "Use follow on a stopped peer that cannot rejoin on its own, with the file that restore or "
        "an offline begin wrote.",
        recover,
        local=True,
        examples=("gd2 cluster recover show", "gd2 cluster recover begin"),
    ),
}
