"""gd2 takeover: switch this machine from glusterd to gd2raft, or back.

The gd2raft program on this machine does the work.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from gd2cli.client import NOBODY
from gd2cli.problems import NO_QUORUM, OUTCOME_UNKNOWN, Problem
from gd2cli.recovery_commands import CONFIG, become_daemon
from gd2cli.spec import Spec
from gd2cli.words import Grammar, Parsed

if TYPE_CHECKING:
    from gd2cli.session import Session


def check(session: Session, words: Parsed) -> None:
    become_daemon(session, words, ["takeover", "check"])


def run(session: Session, words: Parsed) -> None:
    become_daemon(session, words, ["takeover", "run", *([code] if (code := words.name(0)) else [])])


def status(session: Session, words: Parsed) -> None:
    become_daemon(session, words, ["takeover", "status"])


def finish(session: Session, words: Parsed) -> None:
    session.confirm("There is no way back to glusterd after this.")
    session.client.write("POST", "takeover", "finish", body={})
    become_daemon(session, words, ["takeover", "finish"])


def undo(session: Session, words: Parsed) -> None:
    """Freeze the pool's state, then return this peer to glusterd.

    The last peers to return have no quorum or no running daemon, so the freeze request fails there.
    Their state is already frozen by then, which the gd2raft program verifies.
    """
    session.confirm("This peer goes back to glusterd.")
    try:
        session.client.write("POST", "takeover", "back", body={})
    except Problem as problem:
        if problem.exit_code not in (NO_QUORUM, OUTCOME_UNKNOWN) and problem.message != NOBODY:
            raise
    become_daemon(session, words, ["takeover", "undo"])


COMMANDS = {
    "check": Spec(
        Grammar("[config FILE]", words=(CONFIG,)),
        "Say what would be taken over from glusterd on this peer, and everything that stands against it. Changes nothing. Exit status 1: something "
        "does. config: gd2raft's configuration file.",
        check,
    ),
    "run": Spec(
        Grammar("[CODE] [config FILE]", optional=("CODE",), words=(CONFIG,)),
        "End glusterd on this peer, not its bricks, and let gd2raft go on with its volumes. On the first peer without CODE: it prints the line for "
        "the others. After an interruption: the same again.",
        run,
    ),
    "undo": Spec(
        Grammar("[config FILE]", words=(CONFIG,)),
        "End gd2raft on this peer, not its bricks, and let glusterd go on, with all that was changed since. On each peer in turn. After an "
        "interruption: the same again.",
        undo,
    ),
    "status": Spec(
        Grammar("[config FILE]", words=(CONFIG,)),
        "Say which peers are gd2raft's, and which glusterd's.",
        status,
    ),
    "finish": Spec(
        Grammar("[config FILE]", words=(CONFIG,)),
        "Give up the way back to glusterd, on each peer. glusterd's folder is kept as an archive.",
        finish,
    ),
}
