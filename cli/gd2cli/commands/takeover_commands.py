"""gd2 takeover: switch this machine from glusterd to gd2raft, or back.

The gd2raft program on this machine does the work.
"""

from gd2cli.commands.recovery_commands import CONFIG, become_daemon
from gd2cli.problems import NO_QUORUM, OUTCOME_UNKNOWN, NoPeerAnswered, Problem
from gd2cli.spec import Spec
from gd2cli.words import Grammar, Parsed
lazy from gd2cli.session import Session


def check(session: Session, words: Parsed) -> None:
    become_daemon(session, words, ["takeover", "check"])


def run(session: Session, words: Parsed) -> None:
    become_daemon(session, words, ["takeover", "run", *([code] if (code := words.name(0)) else [])])


def status(session: Session, words: Parsed) -> None:
    become_daemon(session, words, ["takeover", "status"])


def finish(session: Session, words: Parsed) -> None:
    session.confirm("After this, the pool cannot return to glusterd.")
    session.client.write("POST", "takeover", "finish", body={})
    become_daemon(session, words, ["takeover", "finish"])


def undo(session: Session, words: Parsed) -> None:
    """Freeze the pool's state, then return this peer to glusterd.

    The last peers to return have no quorum or no running daemon, so the freeze request fails there.
    Their state is already frozen by then, which the gd2raft program verifies.
    """
    session.confirm("This peer will be returned to glusterd.")
    try:
        session.write("POST", "takeover", "back", body={})
    except Problem as problem:
        if problem.exit_code not in (NO_QUORUM, OUTCOME_UNKNOWN) and not isinstance(
            problem, NoPeerAnswered
        ):
            raise
    become_daemon(session, words, ["takeover", "undo"])


COMMANDS = {
    "check": Spec(
        Grammar("[config FILE]", words=(CONFIG,)),
        "Show what would be taken over from glusterd on this peer, and anything that prevents "
        "it.\n\n"
        "The command changes nothing. The exit status is 1 if something prevents the takeover. "
        "Use config to name gd2raft's configuration file.",
        check,
        local=True,
        examples=("gd2 takeover check",),
    ),
    "run": Spec(
        Grammar("[CODE] [config FILE]", optional=("CODE",), words=(CONFIG,)),
        "Stop glusterd on this peer and let gd2raft manage its volumes. The bricks keep "
        "running.\n\n"
        "On the first peer, omit CODE. The command then prints the command, including CODE, to "
        "run on the other peers. If it is interrupted, run it again.",
        run,
        local=True,
        examples=("gd2 takeover run",),
    ),
    "undo": Spec(
        Grammar("[config FILE]", words=(CONFIG,)),
        "Stop gd2raft on this peer and return it to glusterd, including all changes made since "
        "the takeover. The bricks keep running.\n\n"
        "Run this command on each peer in turn. If it is interrupted, run it again.",
        undo,
        local=True,
        examples=("gd2 takeover undo",),
    ),
    "status": Spec(
        Grammar("[config FILE]", words=(CONFIG,)),
        "Show which peers are managed by gd2raft and which by glusterd.",
        status,
        local=True,
        examples=("gd2 takeover status",),
    ),
    "finish": Spec(
        Grammar("[config FILE]", words=(CONFIG,)),
        "Make the takeover final, so that the pool cannot return to glusterd.\n\n"
        "Run this command on each peer. glusterd's state directory is kept as an archive.",
        finish,
        local=True,
        examples=("gd2 takeover finish",),
    ),
}
