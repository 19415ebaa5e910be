"""Translates the headers and fields with which a REST request accepts harms.

`gd2`, `gluster`, the dashboard and pool files all send REST requests, so this happens only here.
"""

from typing import Any

import msgspec

from gd2raft.core.guards import consent
from gd2raft.core.guards.consent import HEADER, OPEN_FILES_HEADER, Consent
from gd2raft.core.guards.harms import Kind
from gd2raft.core.plan import Command, CommandError, Refused, Request
from gd2raft.rest.call import Call

OPEN_FILES = "X-Gluster-Open-Files"


def of_headers(call: Call) -> Consent:
    """Return what the request's headers accept. Raises Refused."""
    value = call.headers.get(OPEN_FILES, "ask")
    if value not in OPEN_FILES_HEADER:
        raise Refused(
            f"{OPEN_FILES} {value[:40]!r} is not a known value",
            hint="use ask, warn or accept",
            code="bad-header",
        )
    try:
        return OPEN_FILES_HEADER[value] | consent.parse(call.headers.get(HEADER, ""))
    except ValueError as error:
        raise Refused(f"{HEADER}: {error}", code="bad-header") from None


def translated(call: Call, command: Command[Any], request: Request) -> tuple[Request, Consent]:
    """Return the request and everything that it accepts. Raises Refused.

    A plan sees only its request, so the field `accept_loss` and the token `loss` imply each other.
    """
    tokens = of_headers(call)
    if getattr(request, "force", False) is True and call.force_is_consent:
        tokens |= set(command.force_accepts)
    if getattr(request, "accept_loss", False) is True:
        tokens |= {Kind.LOSS}
    elif Kind.LOSS in tokens and hasattr(request, "accept_loss"):
        request = msgspec.structs.replace(request, accept_loss=True)
    return request, tokens


def will_ask(call: Call) -> bool:
    """Return whether the client has announced that it shows harms to a person."""
    return call.headers.get(OPEN_FILES) == "ask"


def as_question(call: Call, error: CommandError) -> None:
    """Give such a client the code `open-files` for a protected volume too."""
    if will_ask(call) and error.code == "open-files-protected":
        error.code = "open-files"
