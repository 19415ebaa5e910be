"""Corrects the URLs that Apprise would silently misread. This module performs no I/O."""

import re
from urllib.parse import quote

MAIL = re.compile(
    r"(?P<scheme>mailtos?://)(?:(?P<login>[^/]*)@)?"
    r"(?P<host>(?:\[[^\]]*\]|[^/:@#]*)(?::[0-9]+)?)(?P<path>/[^#]*)?",
    re.IGNORECASE,
)
LOGIN_IN_QUERY = re.compile(r"(?:^|&)[^=&]*@|@[^&@]*\?")
"""Finds the rest of a login that a `?` has cut: `@` in a parameter's name, or before another `?`."""
RECIPIENTS = ("to", "cc", "bcc")


def misspelling(url: str) -> str:
    """Explain why a URL cannot be divided into its parts, or return ""."""
    start, _, query = url.partition("?")
    if "/" not in start.partition("://")[2] and LOGIN_IN_QUERY.search(query):
        return "a ? in the user or the password would end the server's name. Write it as %3F"
    if not url.lower().startswith("mailto") or MAIL.fullmatch(start):
        return ""
    return (
        "it does not begin with mailtos://USER:PASSWORD@HOST:PORT. In the user and the password, "
        "write / as %2F, ? as %3F and % as %25"
    )


def corrected(url: str) -> str:
    """Encode a mail login, use TLS at once on port 465, and join repeated recipients."""
    start, _, query = url.partition("?")
    parameters = query.split("&") if query else []
    for prefix in (f"{name}=" for name in RECIPIENTS):
        if len(repeated := [each for each in parameters if each.lower().startswith(prefix)]) > 1:
            first = parameters.index(repeated[0])
            parameters = [each for each in parameters if each not in repeated]
            parameters.insert(first, prefix + ",".join(each[len(prefix) :] for each in repeated))
    if mail := MAIL.fullmatch(start):
        login = ":".join(quote(each, safe="%") for each in (mail["login"] or "").split(":", 1))
        start = f"{mail['scheme']}{login and login + '@'}{mail['host']}{mail['path'] or ''}"
        if mail["host"].endswith(":465"):
            parameters.insert(0, "mode=ssl")  # A later `mode` overrides it.
    return f"{start}?{'&'.join(parameters)}" if parameters else start
