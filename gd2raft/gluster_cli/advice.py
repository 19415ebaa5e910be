"""Adds our hints and warnings to an answer, wherever `gluster` prints them.

glusterd's own wording always stays on the first line, because scripts match it.

`gluster` prints the error text of every refusal. After a success, most commands print a fixed
sentence and show the error text only in XML. `PRINTED` lists the exceptions.
"""

from collections.abc import Sequence

import msgspec

from gd2raft.core.plan import CommandError
from gd2raft.gluster_cli.wire import GlusterReply
from gd2raft.sunrpc.backend import ConnectionInfo

PROBE, SET, RESET = 1, 12, 20
PRINTED = {PROBE: "success", SET: "volume set: success", RESET: "reset volume successful"}
"""The procedures that can print a warning, with the text that `gluster` prints without one."""
SELF_EXPLANATORY = frozenset(
    {"volume-not-found", "volume-exists", "not-started", "already-started", "started"}
    | {"peer-not-found", "unreachable", "no-rebalance", "no-remove-brick", "already-so"}
)
"""Errors that scripts provoke to learn a state. They keep glusterd's text and nothing else."""


def with_hint(words: str, error: CommandError) -> str:
    """Return glusterd's words for an error followed by our hint, or ours if glusterd has none."""
    if not words:
        return f"{error.message} ({error.hint})" if error.hint else error.message
    if not error.hint or error.code in SELF_EXPLANATORY:
        return words
    return f"{words}\nHint: {error.hint}"


def shows_warnings(procedure: int, connection: ConnectionInfo) -> bool:
    """Return whether the user would see a warning, so that it is worth waiting for one."""
    return procedure in PRINTED or _is_xml(connection)


def with_warnings(
    procedure: int, answer: GlusterReply, warnings: Sequence[str], connection: ConnectionInfo
) -> GlusterReply:
    """Return the answer to a successful change, with the warnings where `gluster` shows them."""
    if not warnings:
        return answer
    lines = [f"Warning: {warning}" for warning in warnings]
    usual = answer.error or PRINTED.get(procedure, "")
    if procedure != SET:
        return msgspec.structs.replace(answer, error="\n".join(filter(None, (usual, *lines))))
    # `gluster` prints help-str in place of its success line, and even in place of its XML. The
    # request does not reveal which was asked for, so help-str needs a known command line.
    is_text = bool(connection.arguments) and not _is_xml(connection)
    shown = {"help-str": "\n".join((usual, *lines))} if is_text else {}
    return msgspec.structs.replace(
        answer, error="\n".join(lines), values={**answer.values, **shown}
    )


def _is_xml(connection: ConnectionInfo) -> bool:
    return "--xml" in connection.arguments
