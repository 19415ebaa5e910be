"""The refusal of a probe that has no credential, and the command line that joins the machine."""

import shlex
from collections.abc import Sequence

from gd2raft.core.addresses import PEER_PORT, host_of, port_of
from gd2raft.core.plan import CommandError, Conflict

NEEDS_TOKEN = "needs-token"
"""The kind of this refusal in a probe's reply, and in the fields of the error."""
ADVICE = (
    "give the machines the same /etc/gd2raft/join-secret, or join with a token by running this "
    "on a peer of the pool: "
)


def invite_line(address: str, replaces: str = "", *, force: bool = False) -> str:
    """Return the shell command that joins the daemon at an address with a token.

    >>> invite_line("node2:24008")
    'gd2 peer invite node2 | ssh node2 gd2 peer join -'
    >>> invite_line("[fd00::2]:7", "node3", force=True)
    "gd2 peer invite '[fd00::2]:7' replace node3 force | ssh fd00::2 gd2 peer join -"
    """
    host = host_of(address)
    arguments = [host if port_of(address) == PEER_PORT else address]
    if replaces:
        arguments += ["replace", replaces, *(["force"] if force else [])]
    return f"gd2 peer invite {shlex.join(arguments)} | ssh {shlex.quote(host)} gd2 peer join -"


def needs_token(message: str, line: str, code: str) -> Conflict:
    """Return the refusal whose hint ends with `line`."""
    return Conflict(message, hint=ADVICE + line, code=code, fields={"kind": NEEDS_TOKEN})


def hint_for_all(refusals: Sequence[CommandError]) -> str:
    """Return one hint that joins all machines, or "" if any was refused for another reason."""
    if not all(refusal.fields.get("kind") == NEEDS_TOKEN for refusal in refusals):
        return ""
    return ADVICE + " && ".join(refusal.hint.removeprefix(ADVICE) for refusal in refusals)
